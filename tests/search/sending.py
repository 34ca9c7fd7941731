"""Steps in which users and validators send transactions."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

from nodes import Layout, Node, Role, command, succeed
from orders import Verdict
from promises import Promise, expect
from users import CommandLine, order_for
from world import EVERYBODY, LAST_VALID, PATIENT_SECONDS, PEOPLE, SOME_NODE, TICKER, World, step

from tintype import (
    CreateSpace,
    Delete,
    Operation,
    Put,
    SetWriters,
    TakeSnapshot,
    Transaction,
    Transfer,
    call,
    deploy,
    format_address,
    renounce,
)

SPACES, PROGRAMS = ("notes", "files"), ("vault", "safe")
KEYS = (b"a", b"b", b"k" * 256, "größe/1 ü".encode(), b"\xff\x00")
VALUE_BYTES = (0, 1, 20, 1024, 1025, 33_000, 65_536)
NUMBERS = (1, -1, 2**53 + 1, 2**63, 2**64, -(2**64), 10**30, 2**127 - 1)
# So many records of this size make a state large, and a call that reads them all takes four blocks of protocol 10.
SHELF, SHELF_RECORDS, SHELF_VALUE = "shelf", 525, bytes(33_000)
LONG_WRITES = 600
NEWEST_PROTOCOL = 11


def can_send(world: World) -> bool:
    return bool(world.entrances())


def has_programs(world: World) -> bool:
    return can_send(world) and bool(world.chain.state.programs)


def somebody(world: World) -> str:
    """Mostly one who has an account."""
    holders = [name for name in PEOPLE if world.address(name) in world.chain.state.balances]
    return world.random.choice(holders * 6 + list(PEOPLE))


def an_amount(world: World, sender: str) -> int:
    state, random = world.chain.upcoming(), world.random
    balance = state.balances.get(world.address(sender), 0)
    after_fee = max(0, balance - state.fee(world.draft(sender, [Transfer(world.address(sender), 0)])))
    return random.choice((0, 5, 7, random.randrange(1000), balance // 2, after_fee, after_fee, balance + 1, 2**64 - 1))


def a_payment(world: World, sender: str) -> Operation:
    return Transfer(world.address(world.random.choice(PEOPLE)), an_amount(world, sender))


def a_change(world: World) -> Operation:
    random, state = world.random, world.chain.state
    space, key = random.choice([name for name in SPACES if name in state.spaces] or SPACES), random.choice(KEYS)
    record = state.records.get((space, key))
    version = random.choice((None, None, None, 0, record.version if record else 1))
    if random.random() < 0.2:
        return Delete(space, key, version)
    size = random.choice(VALUE_BYTES)
    value = random.choice((random.randbytes(size), ("ä\n%\x1b" * size).encode()[: size - size % 5]))
    return Put(space, key, value, version)


def a_long_call(program: str) -> Operation:
    return call(program, "count", {"space": SHELF, "from": 0, "to": SHELF_RECORDS})


def a_call(world: World, sender: str) -> Operation:
    random = world.random
    program = random.choice(sorted(world.chain.state.programs))
    if SHELF in world.chain.state.spaces and random.random() < 0.4:
        return a_long_call(program)
    if random.random() < 0.3:
        return call(
            program, "pay", {"amount": random.choice((0, 3, 10**5)), "to": world.address(random.choice(PEOPLE))}
        )
    amount = random.choice((0, 0, 10, an_amount(world, sender)))
    return call(program, random.choice(("add",) * 9 + ("missing",)), {"by": random.choice(NUMBERS)}, amount=amount)


def an_operation(world: World, sender: str) -> Operation:
    kind = world.random.randrange(4 if world.chain.state.programs else 3)
    return a_change(world) if kind == 2 else a_call(world, sender) if kind == 3 else a_payment(world, sender)


def a_validity(world: World) -> int | None:
    return world.random.choice((None, None, None, 5, 1000))


@step(4, can_send)
def transfer(world: World) -> None:
    sender = somebody(world)
    world.send(world.user(), sender, [[a_payment(world, sender)]], a_validity(world))


@step(3, can_send)
def fund(world: World) -> None:
    """The faucet pays the poorest, or anybody."""
    poorest = min(map(world.address, EVERYBODY), key=lambda address: world.chain.state.balances.get(address, 0))
    receiver = world.random.choice((poorest, poorest, world.address(world.random.choice(PEOPLE))))
    world.send(world.user(), "faucet", [[Transfer(receiver, world.random.choice((1000, 10**6, 10**6)))]])


@step(2, can_send)
def set_up_space(world: World) -> None:
    random, sender = world.random, somebody(world)
    space, writers = random.choice(SPACES), tuple(map(world.address, random.sample(PEOPLE, random.choice((0, 4, 5)))))
    exists = space in world.chain.state.spaces and random.random() < 0.8
    world.send(world.user(), sender, [[(SetWriters if exists else CreateSpace)(space, writers)]])


@step(5, lambda world: can_send(world) and world.chain.state.spaces)
def write(world: World) -> None:
    world.send(world.user(), somebody(world), [[a_change(world)]], a_validity(world))


@step(2, can_send)
def batch(world: World) -> None:
    sender = somebody(world)
    world.send(world.user(), sender, [[an_operation(world, sender) for _ in range(world.random.choice((2, 3)))]])


@step(4, can_send)
def series(world: World) -> None:
    """Several transactions through one sender, of which none waits for another."""
    sender = somebody(world)
    world.send(world.user(), sender, [[an_operation(world, sender)] for _ in range(world.random.choice((2, 3, 4)))])


@step(2, can_send)
def pay_twice(world: World) -> None:
    """Two users of one account pay the same, at once or one after the other."""
    random, sender = world.random, somebody(world)
    draft, valid_for = world.draft(sender, [a_payment(world, sender)]), a_validity(world)
    jobs = [(user, [world.orders.add(draft)]) for user in (world.user(), world.command_line())]
    waits = world.serves_users()
    with ThreadPoolExecutor(random.choice((1, 2, 2))) as pool:
        answers = list(pool.map(lambda job: world.ask_to_send(job[0], sender, job[1], waits, valid_for), jobs))
    for (user, orders), answer in zip(jobs, answers, strict=True):
        world.record(user, orders, answer)


@step(2, lambda world: can_send(world) and world.chain.state.protocol >= 9 and world.has_caught_up())
def deploy_program(world: World) -> None:
    name, programs = world.random.choice(PROGRAMS), world.chain.state.programs
    owners = [person for person in PEOPLE if name in programs and programs[name][0] == world.address(person)]
    operation = renounce(name) if name in programs and world.random.random() < 0.4 else deploy(name, world.code)
    world.send(world.user(), world.random.choice((*owners * 3, somebody(world))), [[operation]])


@step(5, has_programs)
def call_program(world: World) -> None:
    sender = somebody(world)
    world.send(world.user(), sender, [[a_call(world, sender)]])


@step(1, lambda world: has_programs(world) and world.is_calm() and world.chain.state.protocol >= 10)
def long_call(world: World) -> None:
    """Makes the state large. From then on, other steps send long calls, too."""
    if SHELF not in world.chain.state.spaces:
        world.send(world.command_line(), "faucet", [[Transfer(world.address(TICKER), 10**8)]])
        world.tick(CreateSpace(SHELF, tuple(map(world.address, PEOPLE))))
        for first in range(0, SHELF_RECORDS, 7):
            world.tick(*(Put(SHELF, (first + more).to_bytes(4, "big"), SHELF_VALUE) for more in range(7)))
    if world.random.random() < 0.5:
        # The next snapshot falls between two steps of the call, for the restarts, joins and restores that follow.
        interval = world.net.genesis["parameters"]["snapshot_interval"]
        next_snapshot = (world.chain.height // interval + 1) * interval
        while world.chain.height < next_snapshot - 2:
            world.tick()
    program = world.random.choice(sorted(world.chain.state.programs))
    world.send(world.user(), somebody(world), [[a_long_call(program)]], world.random.choice((None, None, 1, 2)))
    if world.random.random() < 0.5:
        write_beside_the_shelf(world)


def write_beside_the_shelf(world: World) -> None:
    """A long transaction without programs."""
    if world.chain.state.approved.operations_max < LONG_WRITES:
        govern(world, "parameter", "operations_max", LONG_WRITES)
    writes = [Put(SHELF, world.random.randbytes(8), b"") for _ in range(LONG_WRITES)]
    world.send(world.user(), world.random.choice(PEOPLE), [writes])


def send_a_burst(world: World, takes_snapshot: bool) -> None:
    """Signed transactions of several accounts, each through another node, with rivals for nonces."""
    random = world.random
    for sender in random.sample(PEOPLE, 3 * can_send(world)):
        node, rival_node = random.choice(world.entrances()), random.choice(world.entrances())
        first = (node.get(f"accounts/{world.address(sender)}") or {}).get("next_nonce", 0)
        drafts = []
        for nonce in (*range(first, first + random.randrange(1, 8)), first):
            world.names += 1
            drafts.append(world.draft(sender, [an_operation(world, sender)], nonce, LAST_VALID + world.names))
        if takes_snapshot:
            drafts[0] = world.draft(sender, [TakeSnapshot()], first, drafts[0].last_valid)
        world.note(f"{sender} posts {len(drafts) - 1} transactions to {node.name}, and a rival to {rival_node.name}")
        world.post(node, drafts[:-1])
        world.post(rival_node, drafts[-1:])


@step(2, can_send)
def burst(world: World) -> None:
    send_a_burst(world, world.random.random() < 0.5)


@step(1, lambda world: world.is_calm() and world.has_caught_up())
def backlog(world: World) -> None:
    """More than the links take at once, with a payment at its end that another account spends."""
    node, spender = world.random.choice(world.entrances()), somebody(world)
    state = world.chain.upcoming()

    def drafts(sender: str, operations: list[Operation]) -> list[Transaction]:
        first = (node.get(f"accounts/{world.address(sender)}") or {}).get("next_nonce", 0)
        world.names += 1
        last = LAST_VALID + world.names
        return [world.draft(sender, [one], nonce, last) for nonce, one in enumerate(operations, first)]

    writes: list[Operation] = [Put("nowhere", b"a", world.random.randbytes(30_000)) for _ in range(20)]
    bulk = drafts("faucet", [*writes, Transfer(world.address(spender), 10**5)])
    (payment,) = drafts(spender, [Transfer(world.address("faucet"), state.balances.get(world.address(spender), 0) + 1)])
    world.note(f"the faucet posts a backlog to {node.name}, and {spender} spends its last payment")
    world.post(node, [*bulk, payment])
    world.settle()
    executed = world.chain.executed
    if spent := executed.get(payment.id):
        funded = executed.get(bulk[-1].id)
        is_waiting = (node.get(f"transactions/{bulk[-1].id}") or {}).get("status") == "pending"
        has_overtaken = (spent.height, spent.index) < (funded.height, funded.index) if funded else is_waiting
        holds = spent.effect.outcome == "applied" or not has_overtaken
        expect(holds, Promise.BACKLOG, f"{spender}'s payment failed before the one that funds it")


@step(2, can_send)
def sign_and_send(world: World) -> None:
    """The same bytes are one payment, however often and wherever they are sent."""
    sender, line = somebody(world), world.command_line()
    draft = world.draft(sender, [an_operation(world, sender)])
    document = line.run(*line.words_for(world.request_for(draft), str(world.key_files[sender])), "--sign-only")
    if "error" in document:
        return
    order, file = world.orders.add(draft), world.new_folder("signed")
    order.signed = Transaction.decode(bytes.fromhex(document["transaction"]))
    file.write_text(json.dumps(document))
    for _ in range(2):
        line = world.command_line()
        patience = ["--timeout", PATIENT_SECONDS] if world.serves_users() else ["--no-wait"]
        verdict = Verdict.read(line.run("tx", "send", file, *patience))
        world.note(f"{sender} sends {draft.operations!s:.110}, signed before, with {line.name}: {verdict.status}")
        if verdict.status == "pending":
            order.accepted[SOME_NODE] = time.time() * 1000
        if order.verdict.status == "failed" and order.verdict.height is None:
            order.verdict = Verdict("unknown", order.signed.id)
        # A node that has never seen it cannot know that another one has.
        if verdict.status != "failed" or verdict.height or not (order.accepted or order.verdict.height):
            world.orders.tell(order, verdict)


@step(2, lambda world: can_send(world) and world.has_caught_up())
def dry_run(world: World) -> None:
    sender, line, before = somebody(world), world.command_line(), len(world.chain.executed)
    state = world.chain.upcoming()
    draft = world.draft(sender, [an_operation(world, sender)], state.nonces.get(world.address(sender), 0))
    answer = line.run(*line.words_for(world.request_for(draft), str(world.key_files[sender])), "--dry-run")
    world.note(f"{sender} tries {draft.operations!s:.110} with {line.name}")
    world.chain.advance()
    if world.is_calm() and len(world.chain.executed) == before:
        is_applied = state.admits(draft) and state.execute(draft, 0).outcome == "applied"
        is_true = (answer.get("status") == "would_commit") == is_applied
        expect(is_true, Promise.RULES, f"a dry run says {answer!s:.400}")


@step(1.5, lambda world: world.is_calm())
def slip(world: World) -> None:
    """A payment to hex with a wrong digit, or one of a bare amount on a chain with a unit."""
    world.settle()
    user, to = world.user(), world.address(somebody(world))
    is_bare = world.chain.state.settings.has_unit and isinstance(user, CommandLine) and world.random.random() < 0.5
    to, code = (to, "usage") if is_bare else (to[:-1] + ("0" if to[-1] != "0" else "1"), "new_address")
    world.note(f"the faucet slips with {user.name}, and must get {code}")
    order = order_for(world.draft("faucet", [Transfer(to, 50)])) | {"raw": not is_bare}
    request = {"key": str(world.key_files["faucet"]), "seconds": PATIENT_SECONDS, "valid_for": None, "waits": True}
    [answer] = user.ask("send", **request, orders=[order])
    expect(Verdict.read(answer) == Verdict("failed", code=code), Promise.SLIP, f"{user.name} answers {answer}")


def can_govern(world: World) -> bool:
    return world.is_calm()


def govern(world: World, *words: object) -> None:
    world.settle()
    approve(world, *words)


def approve(world: World, *words: object) -> None:
    """Has the validators approve a change: with one command in a testnet, or each on its own host."""
    net, powers = world.net, world.chain.state.validators[2]
    world.note(f"the validators approve {' '.join(map(str, words)):.90}")
    members, signed = [node for node in net.nodes if node.key.address in powers], 0
    for node in [] if net.is_testnet else world.random.sample(members, len(members)):
        if 3 * signed <= 2 * sum(powers.values()):
            succeed(world.program, "tx", *words, "--key", node.folder / "key", "--dir", net.desk)
            signed += powers[node.key.address]
    if net.is_testnet:
        succeed(world.program, "tx", *words, "--dir", net.home)
    for _ in range(2):
        world.tick()
    world.settle()


def admit(world: World, node: Node) -> None:
    if node.key.public_key not in world.chain.state.access.members:
        govern(world, "member", "add", node.key.public_key_bech32)
        expect(node.key.public_key in world.chain.state.access.members, Promise.ONCE, f"{node.name} is no member")


@step(2.5, lambda world: can_govern(world) and world.chain.state.protocol >= 9)
def set_fees(world: World) -> None:
    random, now = world.random, world.chain.state.approved
    per_kib = random.choice([price for price in (0, 10, 100, 1000) if price != now.per_kib])
    per_fuel, collector = random.choice((0, 100, 20_000)), world.address(random.choice(("faucet", "carol", "frank")))
    prices = ("--per-kib", per_kib, "--per-million-fuel", per_fuel, "--raw")
    govern(world, "fees", *prices, "--collector", format_address(collector), "--yes")
    expect(world.chain.state.settings.per_kib == per_kib, Promise.ONCE, "the fees are not in force")


@step(1, can_govern)
def set_parameters(world: World) -> None:
    """Small blocks make backlogs."""
    deposit = world.random.choice([price for price in (0, 1, 300) if price != world.chain.state.approved.entry_deposit])
    block_bytes = world.random.choice((1 << 18, 1 << 21))
    govern(world, "parameter", "entry_deposit", deposit, "block_bytes_max", block_bytes, "--raw")
    expect(world.chain.state.settings.entry_deposit == deposit, Promise.ONCE, "the parameter is not in force")


@step(1, can_govern)
def change_validator(world: World) -> None:
    powers = world.chain.state.validators[2]
    net = world.net
    node = world.random.choice([node for node in net.in_role(Role.CORE) if node.is_in_testnet == net.is_testnet])
    now = powers.get(node.key.address, 0)
    power = world.random.choice([one for one in (0, 1, 1, 2, 7) if one != now and (one or len(powers) > 1)])
    change = ["add", node.key.public_key_bech32, "--power", power] if power else ["remove", node.key.public_key_bech32]
    if not power and world.chain.state.access.is_private:
        admit(world, node)
    change += ["--keep-member"] * (not power)
    # The command cannot see that a node behind a sentry runs.
    govern(world, "validator", *change, *["--force"] * bool(power and net.layout is Layout.SENTRIES))
    expect(world.chain.state.validators[0].get(node.key.address, 0) == power, Promise.ONCE, "the power is another")


@step(4, lambda world: can_govern(world) and world.chain.state.protocol < NEWEST_PROTOCOL)
def upgrade(world: World) -> None:
    version = world.random.choice((world.chain.state.protocol + 1, NEWEST_PROTOCOL))
    world.settle()
    words = ("upgrade", version, "--dry-run", "--key", world.validators()[0].folder / "key", "--timeout", 1)
    _, answer = command(world.program, "tx", *words, "--dir", world.net.front)
    advice = answer.get("error", {}).get("help") or ""
    expect("start them with a newer" not in advice, Promise.REMEDY, f"all binaries are new, but: {answer}")
    if SHELF in world.chain.state.spaces:
        post_long_calls(world)
    approve(world, "upgrade", version)
    expect(world.chain.state.protocol == version, Promise.ONCE, f"protocol {version} is not in force")


def post_long_calls(world: World) -> None:
    """They are under way while the chain leaves protocol 10."""
    node, program = world.random.choice(world.entrances()), world.random.choice(sorted(world.chain.state.programs))
    for sender in PEOPLE:
        first = (node.get(f"accounts/{world.address(sender)}") or {}).get("next_nonce", 0)
        world.names += 1
        last = LAST_VALID + world.names
        world.post(node, [world.draft(sender, [a_long_call(program)], first + later, last) for later in range(2)])
    world.note(f"everybody posts two long calls to {node.name}")
