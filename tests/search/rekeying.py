"""Steps that replace the keys of accounts, and give spaces and programs to new owners."""

from model import reserved
from nodes import succeed
from orders import MARKER_SPACE, Order
from promises import Promise, expect
from sending import a_payment, a_validity, an_operation, can_send, somebody
from users import User
from world import EVERYBODY, LAST_VALID, REKEYED, World, step

from tintype import Operation, SecretKey


def can_hand_over(world: World) -> bool:
    return can_send(world) and world.chain.state.protocol >= 10 and world.has_caught_up()


def keys_for(world: World, account: str) -> list[str]:
    return [name for name in world.keys if world.address(name) == account]


def a_key(world: World, chance_of_right_one: float) -> str:
    account = world.address(world.random.choice(REKEYED))
    right = world.key_of(account) if world.random.random() < chance_of_right_one else None
    return right or world.random.choice(keys_for(world, account))


def new_key(world: World, account: str) -> Operation:
    """Makes a key for the account, and returns the operation that puts it in charge."""
    name, seed = world.new_folder("key").name, world.random.randbytes(32).hex()
    file = world.key_files[name] = world.ring / "keys" / name
    file.touch(0o600)
    file.write_text(seed)
    succeed(world.program, "keys", "account", name, account, "--dir", world.ring)
    world.keys[name] = SecretKey.load(file)
    return reserved("key", world.keys[name].public_key)


def expect_wrong_key(world: World, order: Order) -> None:
    """For an order that nodes have answered which knew the newest block."""
    world.chain.advance()
    states, verdict = world.chain.states[order.sent_at :], order.verdict
    if not any(state.has_right_key(order.draft) for state in states):
        is_told = verdict.code == "wrong_key" or not all(s.protocol >= 10 and s.can_pay(order.draft) for s in states)
        expect(verdict.status == "failed" and is_told, Promise.KEY, f"a wrong key has signed {order}")


def send_with(world: World, user: User, key: str, operation: Operation) -> None:
    is_calm = world.is_calm() and world.has_caught_up()
    was_patient = world.send(user, key, [[operation]], a_validity(world))
    # On a busy machine, a user in a hurry may give up before any node answers.
    if is_calm and (was_patient or world.orders.all[-1].verdict.code != "timeout"):
        expect_wrong_key(world, world.orders.all[-1])


def post_with(world: World, key: str, operations: list[Operation]) -> list[Order]:
    """Posts a transaction for each operation."""
    node, drafts = world.random.choice(world.entrances()), []
    first = (node.get(f"accounts/{world.address(key)}") or {}).get("next_nonce", 0)
    for nonce, operation in enumerate(operations, first):
        world.names += 1
        drafts.append(world.draft(key, [operation], nonce, LAST_VALID + world.names))
    world.note(f"{key} posts to {node.name}: {operations!s:.300}")
    return world.post(node, drafts)


def judge_keys(world: World) -> None:
    """On a calm network, no key but an account's present one gets a payment accepted."""
    for account in map(world.address, REKEYED):
        for key in keys_for(world, account):
            if key != world.key_of(account):
                expect_wrong_key(world, *post_with(world, key, [a_payment(world, key)]))


@step(2, can_hand_over)
def replace_key(world: World) -> None:
    key = a_key(world, 0.85)
    send_with(world, world.command_line(), key, new_key(world, world.address(key)))


@step(1.5, can_hand_over)
def race_for_key(world: World) -> None:
    """Payments of the old key wait before and behind its replacement, and so does a thief's own key."""
    key = a_key(world, 1)
    before, behind = ([a_payment(world, key) for _ in range(world.random.randrange(3))] for _ in range(2))
    ours, thiefs = (new_key(world, world.address(key)) for _ in range(2))
    post_with(world, key, [*before, ours, *behind, a_payment(world, key)])
    post_with(world, key, [thiefs])


@step(4, lambda world: can_send(world) and any(key.signs_for for key in world.keys.values()))
def use_key(world: World) -> None:
    key, user = a_key(world, 0.7), world.user()
    # `rust-user` reads only the secret of a key. The command line has the same sender.
    send_with(world, world.command_line() if user.name == "rust" else user, key, an_operation(world, key))


def owned(world: World) -> list[str]:
    """The spaces and programs, without the spaces in which lists keep their progress."""
    return sorted(name for name in world.chain.state.spaces if not name.startswith(MARKER_SPACE))


@step(2, lambda world: can_hand_over(world) and owned(world))
def change_owner(world: World) -> None:
    random, state = world.random, world.chain.state
    name = random.choice(owned(world))
    kind = "program" if name in state.programs else "space"
    owner = state.programs[name][0] if name in state.programs else state.spaces[name].owner
    key = world.key_of(owner) if owner and random.random() < 0.85 else None
    operation = reserved(f"{kind}-owner", world.address(random.choice(EVERYBODY)), name)
    send_with(world, world.command_line(), key or somebody(world), operation)
