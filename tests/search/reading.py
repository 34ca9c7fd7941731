"""Steps in which users read. Each answer is compared with the model at the height that it names."""

import time
from collections.abc import Callable
from copy import copy
from dataclasses import replace
from typing import Any

from model import Model, Record
from nodes import Node, command, environment
from orders import Verdict
from promises import Promise, expect
from sending import KEYS, can_send, has_programs
from users import LIBRARIES, SCRIPTED, CommandLine, Library, User
from world import EVERYBODY, World, step

FOLLOW_SECONDS = 60
FOLLOWED_BLOCKS_MAX = 60
# The default limit on the age of a read's block.
AGE_SECONDS_MAX = 60
HOUR_SECONDS = 3600


def age_of(world: World, height: int) -> float:
    return time.time() - world.chain.blocks[height].header.time / 1000


def holders(user: User, path: str, height: int = 1) -> set[Node]:
    """The user's nodes that follow the chain, and answer this request with a proof."""
    answers = {node: node.get(path) for node in user.nodes if node.ready_height() >= height}
    # A node that keeps very few blocks has recent states whose headers are gone.
    return {node for node, answer in answers.items() if answer and answer.get("certified") is not False}


def has_indexed(node: Node, path: str) -> bool:
    """A backfill puts blocks into the log a moment before it indexes their transactions."""
    block, status = node.get(path), node.get("status")
    return bool(block and status) and (status["earliest_block"] or 0) <= block["height"]


def read(world: World, do: str, path: str, promise: Promise = Promise.READ, **request: Any) -> tuple[User, Any]:
    """The answer is `None` for an error, which is true only if no node of the user serves `path`."""
    user = world.user()
    world.note(f"{user.name} reads {do} {request!s:.140}")
    before = holders(user, path, world.chain.height)
    if do == "tx":
        before = {node for node in before if has_indexed(node, path)}
    height = world.chain.height
    answer = user.ask(do, **request)
    world.chain.advance()
    fields = answer | answer.get("error", {})
    if fields.get("code") == "behind" and "height" not in request and age_of(world, height) > AGE_SECONDS_MAX:
        return user, None
    if "error" not in answer or fields.get("code") == "not_found" and fields.get("verified") or "status" in answer:
        return user, answer
    names = [node.name for node in before & holders(user, path)]
    expect(not names, promise, f"{user.name} gets {answer!s:.400} for {do} {request!s:.200}, but {names} can answer")
    return user, None


def read_state(
    world: World, do: str, path: str, check: Callable[[Model, Any], tuple[Any, Any]], **request: Any
) -> None:
    """`check` returns what the answer says, and what the model has."""
    if world.random.random() < 0.3:
        request["height"] = max(world.first_block, world.chain.height - world.random.choice((1, 10, 70)))
        path += f"?height={request['height']}"
    began = time.time()
    user, answer = read(world, do, path, **request)
    if answer:
        height = answer["height"]
        age = age_of(world, height) - (time.time() - began) if height in world.chain.blocks else 0
        expect("height" in request or age <= AGE_SECONDS_MAX, Promise.CURRENT, f"{user.name} reads a block of {age} s")
        is_named = height <= world.chain.height and height == request.get("height", height) and answer["verified"]
        expect(is_named, Promise.READ, f"{user.name} gets {answer!s:.400} for {request}")
        said, truth = check(world.chain.states[height], answer)
        expect(said == truth, Promise.READ, f"{user.name} gets {said!s:.300} at {height}, and not {truth!s:.300}")


def record_in(answer: Any) -> Record:
    fields = (answer[name] for name in ("version", "writer", "written_at", "deposit"))
    return Record(bytes.fromhex(answer["value_hex"]), *fields)


def has_spaces(world: World) -> bool:
    return can_send(world) and bool(world.chain.state.spaces)


def a_space(world: World) -> str:
    return world.random.choice(sorted(world.chain.state.spaces))


def a_text_key(world: World) -> bytes:
    """The command line takes only text."""
    return world.random.choice((*KEYS[:-1], b"total"))


@step(2, can_send)
def read_account(world: World) -> None:
    address = world.address(world.random.choice(EVERYBODY))

    def check(state: Model, answer: Any) -> tuple[Any, Any]:
        truth = (state.balances.get(address), state.nonces.get(address, 0))
        return (answer.get("balance"), answer.get("nonce", 0)), truth

    read_state(world, "account", f"accounts/{address}", check, name=address)


@step(0.7, lambda world: world.is_calm())
def read_an_hour_later(world: World) -> None:
    """To a user whose clock is an hour ahead, every node is behind. Only reads that ask for the past work."""
    world.settle()
    net, name = copy(world.net), world.random.choice((*LIBRARIES, ""))
    net.program = replace(world.program, env=environment(world.program, 0 if name in SCRIPTED else HOUR_SECONDS))
    user = Library(name, net, net.outermost()) if name else CommandLine(net, net.front, None, also_as_text=False)
    if name in SCRIPTED:
        user.ask("skip", seconds=HOUR_SECONDS)
    world.note(f"{user.name} reads with a clock that is an hour ahead")
    account, height = world.address("faucet"), min(node.ready_height() for node in user.nodes)
    for do, request in ("account", {}), ("history", {"account": account}), ("statement", {"period": [None, None]}):
        if do == "account" or world.random.random() < 0.3:
            error = user.ask(do, name=account, **request).get("error", {})
            expect(error.get("code") == "behind", Promise.CURRENT, f"{user.name} reads an old {do}: {error}")
    options: list[dict[str, object]] = [{"height": height}, {"max-age": "2h"}]
    for option in options[: 1 if name else 2]:
        answer = user.ask("account", name=account, **option)
        expect(answer.get("verified"), Promise.CURRENT, f"{user.name} cannot read with {option}: {answer}")
    if isinstance(user, Library):
        user.close()


def balances(state: Model, answer: Any) -> tuple[Any, Any]:
    said = {account["address"]: (account["balance"], account["nonce"]) for account in answer["accounts"]}
    truth = {address: (balance, state.nonces.get(address, 0)) for address, balance in state.balances.items()}
    return sorted(said.items() - truth.items()), sorted(truth.items() - said.items())


@step(2, can_send)
def read_accounts(world: World) -> None:
    read_state(world, "accounts", "accounts", balances)


@step(2, has_spaces)
def read_record(world: World) -> None:
    space, key = a_space(world), a_text_key(world)

    def check(state: Model, answer: Any) -> tuple[Any, Any]:
        return None if "error" in answer else record_in(answer), state.records.get((space, key))

    read_state(world, "record", f"spaces/{space}", check, space=space, key_hex=key.hex())


@step(3, has_spaces)
def read_records(world: World) -> None:
    """All records of a space, or the first or last ones."""
    space, random = a_space(world), world.random
    page = random.choice(({}, {"limit": random.choice((1, 5)), "reverse": random.random() < 0.5}))

    def check(state: Model, answer: Any) -> tuple[Any, Any]:
        said = [(bytes.fromhex(one["key_hex"]), record_in(one)) for one in answer.get("records", ())]
        truth = [(key, record) for (name, key), record in state.records.items() if name == space]
        truth.sort(key=lambda pair: pair[0], reverse=bool(page.get("reverse")))
        return said if page else sorted(said, key=lambda pair: pair[0]), truth[: page.get("limit")]

    read_state(world, "range" if page else "records", f"spaces/{space}", check, space=space, **page)


@step(3, can_send)
def read_history(world: World) -> None:
    """It has what any node has, and is complete only if it has everything."""
    subject: str | tuple[str, bytes] = world.address(world.random.choice(EVERYBODY))
    request: dict[str, Any] = {"account": subject}
    if has_spaces(world) and world.random.random() < 0.4:
        space, key = a_space(world), world.random.choice((b"", a_text_key(world)))
        subject, request = (space, key) if key else space, {"space": space} | ({"key_hex": key.hex()} if key else {})
    ready = [node for node in world.running() if node.ready_height() >= world.chain.height]
    # No node has the headers that lead across a hole, so a client may fail to verify what is behind it.
    heights = (one.height for one in world.chain.executed.values() if subject in one.effect.subjects)
    is_behind_hole = world.has_hole and any(height < world.past_from for height in heights)
    path = "blocks/none" if is_behind_hole else f"accounts/{world.address('alice')}/transactions"
    user, answer = read(world, "history", path, **request)
    if not answer or "error" in answer:
        return
    # Only the command line asks for failed calls by itself.
    called = subject if isinstance(user, CommandLine) else None
    newest_first = reversed(world.chain.executed.values())
    found = (one for one in newest_first if subject in one.effect.subjects or called in one.effect.failed_at)
    truth = [one for one in found if one.height <= answer["to_height"]]
    said = [(one["id"], one["outcome"]) for one in answer["transactions"]]
    true_ones = [(one.transaction.id, one.effect.outcome) for one in truth]
    expect(said == [pair for pair in true_ones if pair in said], Promise.READ, f"{user.name} gets the history {said}")
    lacking = [one.height for one, pair in zip(truth, true_ones, strict=True) if pair not in said]
    # A node that fetches older blocks indexes them later.
    keepers = [node for node in ready if node in user.nodes and not node.backfills()]
    first = min(map(world.first_block_of, keepers), default=world.chain.height + 1)
    promise = Promise.PAST if lacking and lacking[0] < world.first_block else Promise.READ
    expect(not lacking or lacking[0] < first, promise, f"{user.name} lacks blocks {lacking}; a node has {first} on")
    says_so = answer.get("complete") is False
    expect(not lacking or says_so, Promise.READ, f"{user.name} lacks blocks {lacking}, and does not say so")
    if isinstance(user, CommandLine):
        exported = user.export_history(request)
        is_whole = exported is None or {id for id, _ in true_ones} <= set(exported)
        expect(is_whole, Promise.READ, f"{user.name} exports only {exported}")


@step(3, lambda world: can_send(world) and any(order.verdict.id for order in world.orders.all))
def look_up(world: World) -> None:
    """Mostly asks for a transaction whose fate is open."""
    orders = world.orders
    order = world.random.choice(world.random.choice((orders.open(), [])) or [o for o in orders.all if o.verdict.id])
    found = world.chain.executed.get(order.verdict.id or "")
    path = f"blocks/{found.height}" if found and found.height >= world.past_from else "blocks/none"
    _, answer = read(world, "tx", path, name=order.verdict.id)
    if answer and answer.get("height") and "status" in answer:
        expect(answer.get("verified"), Promise.READ, f"a transaction in a block is not verified: {answer!s:.400}")
    if answer and "status" in answer:
        orders.tell(order, Verdict.read(answer))


@step(2, can_send)
def read_block(world: World) -> None:
    height = world.random.randint(world.past_from, world.chain.height)
    user, answer = read(world, "block", f"blocks/{height}", name=height)
    if answer:
        block = world.chain.blocks[height]
        is_true = (answer["hash"], answer["transactions"]) == (block.hash, [tx.id for tx in block.transactions])
        expect(is_true and answer["verified"], Promise.READ, f"{user.name} gets another block {height}")


def expect_numbers(user: User, said: list[Any], truth: list[int]) -> None:
    """In the JSON of a command, an integer beyond 64 bits is a string of its digits."""
    is_json = isinstance(user, CommandLine)
    shown = [str(number) if is_json and not -(2**63) <= number < 2**64 else number for number in truth]
    is_true = [(type(one), one) for one in said] == [(type(one), one) for one in shown]
    expect(is_true, Promise.NUMBER, f"{user.name} gets {said!r}, and not {shown!r}")


@step(2, has_programs)
def query_program(world: World) -> None:
    name = world.random.choice(sorted(world.chain.state.programs))
    user, answer = read(world, "total", f"programs/{name}/query/total", program=name)
    if answer and "result" in answer:
        expect_numbers(user, [answer["result"]], [world.chain.states[answer["height"]].total(name)])


@step(2, lambda world: can_send(world) and any(one.effect.results for one in world.chain.executed.values()))
def read_receipt(world: World) -> None:
    found = world.random.choice([one for one in world.chain.executed.values() if one.effect.results])
    path = f"blocks/{found.height}" if found.height >= world.past_from else "blocks/none"
    user, answer = read(world, "receipt", path, name=found.transaction.id)
    if answer and answer.get("receipt"):
        receipt = answer["receipt"]
        expect_numbers(user, [call["result"] for call in receipt["calls"]], found.effect.results)
        expect_numbers(user, [event["data"] for event in receipt["events"]], found.effect.events)


def follow_from(world: World, start: int, after: Any = None) -> None:
    """A follower gets each block once, in order, from any node that has them."""
    user, chain = world.user(), world.chain
    until = min(chain.height, start + FOLLOWED_BLOCKS_MAX)

    def sources() -> set[Node]:
        ready = (node for node in user.nodes if node.ready_height() >= until)
        return {node for node in ready if world.first_block_of(node) <= start - bool(after)}

    if not (before := sources()):
        return
    world.note(f"{user.name} follows from block {start}{', after its position' if after else ''}")
    answer = user.ask("events", start=start, until=until, seconds=FOLLOW_SECONDS, **({"after": after} if after else {}))
    is_refused = not after and not answer["blocks"] and answer.get("error", {}).get("code") == "chain_went_back"
    if is_refused and any(first < start for first in chain.restores):
        # After a restore that undid blocks, a height alone is ambiguous.
        before_start = chain.blocks[start - 1]
        position = {"height": start - 1, "hash": before_start.hash, "time": before_start.header.time}
        return follow_from(world, start, position)
    promise = Promise.PAST if start <= world.first_block > 1 else Promise.READ
    for height, event in enumerate(answer["blocks"], start):
        block = chain.blocks[height]
        truth = (height, block.hash, [tx.id for tx in block.transactions])
        expect(
            (event["height"], event["hash"], event["transaction_ids"]) == truth, promise, f"{event}, and not {truth}"
        )
        for receipt in event.get("receipts", ()):
            data = [one["data"] for one in receipt["events"]]
            expect_numbers(user, data, chain.executed[receipt["id"]].effect.events)
        world.kept["position"] = {name: event[name] for name in ("height", "hash", "time")}
    is_whole = len(answer["blocks"]) == until - start + 1
    expect(is_whole or not before & sources(), promise, f"{user.name} follows from {start}: {answer.get('error')}")


@step(2, can_send)
def follow(world: World) -> None:
    height = world.chain.height
    starts = (world.past_from, max(world.past_from, world.first_block - 3), max(world.past_from, height - 20))
    follow_from(world, world.random.choice(starts))


@step(2, lambda world: world.is_calm() and "position" in world.kept)
def resume_following(world: World) -> None:
    """A consumer starts again after its last block, which the chain may have taken back."""
    world.settle()
    position = world.kept.pop("position")
    block = world.chain.blocks.get(position["height"])
    if block and block.hash == position["hash"]:
        world.settle()
        return follow_from(world, position["height"] + 1, position)
    user = world.user()
    world.note(f"{user.name} continues after block {position['height']}, which was undone")
    answer = user.ask("events", start=0, until=0, seconds=FOLLOW_SECONDS, after=position)
    is_told = not answer["blocks"] and answer.get("error", {}).get("code") in ("chain_went_back", "pruned")
    expect(is_told, Promise.PAST, f"{user.name} continues after an undone block: {answer!s:.300}")


@step(3, lambda world: world.is_calm())
def inspect(world: World) -> None:
    """Commands that show the chain as a whole work on a healthy network."""
    world.settle()
    random, state, node = world.random, world.chain.state, world.random.choice(world.net.nodes)
    lines: list[list[object]] = [["query", what] for what in ("spaces", "validators", "fees", "changes", "upgrade")]
    lines += [["verify", "roots"], ["verify", "chain"]]
    # A node that has just joined by a snapshot has no block to verify.
    lines += [["verify", "ledger", node.folder]] if node.get("blocks/latest") else []
    lines += [["picture", "list"]] if (node.get("pictures") or {}).get("newest") else []
    lines += [["snapshot", "list", "--node", node.url]]
    lines += [["program", "show", name] for name in state.programs]
    lines += [["program", "list"]]
    for line in random.sample(lines, 3):
        world.note(" ".join(map(str, line[:2])))
        command(world.program, *line, "--dir", world.net.desk, as_text=True)
        code, answer = command(world.program, *line, "--dir", world.net.desk)
        expect(code == 0, Promise.READ, f"`{line}` fails on a healthy network: {answer!s:.500}")
        world.chain.advance()
        if code == 0 and line[0] in ("query", "program") and line[1] not in ("changes", "upgrade"):
            said, truth = summaries(world.chain.states[answer["height"]], line, answer)
            expect(said == truth, Promise.READ, f"`{line}` shows {said}, and not {truth}")


def summaries(state: Model, line: list[object], answer: Any) -> tuple[Any, Any]:
    match line[1]:
        case "spaces":
            said = {one["name"]: (one["owner"], tuple(one["writers"]), one["changes"]) for one in answer["spaces"]}
            return said, {name: (one.owner, one.writers, one.changes) for name, one in state.spaces.items()}
        case "validators":
            return {one["address"]: one["power"] for one in answer["validators"]}, state.validators[1]
        case "list":
            said = {one["name"]: one["owner"] for one in answer["programs"]}
            return said, {name: owner for name, (owner, _) in state.programs.items()}
        case "fees":
            fees = state.approved
            return (answer["per_kib"], answer["per_million_fuel"]), (fees.per_kib, fees.per_million_fuel)
    return answer["owner"], state.programs[str(line[2])][0]
