"""Steps in which the command line makes the transactions: `tx pay`, `tx import` and `transfer all`."""

import json
import subprocess
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

from model import Model
from nodes import command
from orders import MARKER_SPACE, RowList, Verdict
from promises import Promise, expect
from sending import SPACES, can_send, somebody
from sheets import write_sheet
from world import HELD_UP_BLOCKS, PATIENT_SECONDS, PEOPLE, World, step

from tintype import Operation, Put, Transfer

# A transaction has up to 63 rows.
ROW_COUNTS = (1, 5, 63, 64, 130)
# No person has so much, so such a row fails.
UNPAYABLE = 2**62
# They have no accounts at first. They are few, because other steps read all accounts.
STRANGERS = tuple(f"{number:064}" for number in range(1, 5))
TEXTS = ("plain", 'a, "b"; c', "größe\nü", "=1+1", "007")
# So long a run that is to be killed gets for its first blocks.
KILL_SECONDS_MAX = 2


def is_payable(row: Operation) -> bool:
    return not isinstance(row, Transfer) or row.amount < UNPAYABLE


def new_list(world: World) -> RowList:
    """Equal payments are likely, and each of them counts."""
    random, spaces = world.random, world.chain.state.spaces
    sender, count = world.address(somebody(world)), random.choice(ROW_COUNTS)
    rows: list[Operation] = []
    if (space := random.choice(SPACES)) in spaces and random.random() < 0.7:
        writers = [one for one in (spaces[space].owner, *spaces[space].writers) if one in map(world.address, PEOPLE)]
        sender = random.choice(writers or [sender])
        for key in (f"row{number}" for number in range(min(count, 70))):
            text = json.dumps({"id": key, "text": random.choice(TEXTS)}, ensure_ascii=False, separators=(",", ":"))
            rows.append(Put(space, key.encode(), text.encode()))
    else:
        receivers = (*map(world.address, PEOPLE), *world.holders, *STRANGERS)
        amounts = [random.choice((0, 1, 7, random.randrange(1500))) for _ in range(count)]
        if random.random() < 0.3:
            amounts[random.randrange(count)] = UNPAYABLE
        rows += [Transfer(random.choice(receivers), amount) for amount in amounts]
    is_in_unit = world.chain.state.settings.has_unit and world.has_caught_up() and all(map(is_payable, rows))
    return RowList(sender, world.new_folder("list").name, tuple(rows), is_in_unit, random.random() < 0.5)


def cells_of(row: Transfer, wanted: RowList) -> dict[str, object]:
    cells: dict[str, object] = {"to": row.to, "amount": row.amount}
    if wanted.is_in_unit:
        cells |= {"amount": f"{row.amount // 100}.{row.amount % 100:02}", "currency": "EUR"}
    return cells | ({"memo": TEXTS[row.amount % len(TEXTS)]} if wanted.has_memos else {})


def has_twin(world: World, wanted: RowList) -> bool:
    """Whether its sender has paid the same rows under another label."""
    others = (one for one in world.orders.lists if one.sender == wanted.sender and one.label != wanted.label)
    return any(Counter(one.rows) == Counter(wanted.rows) for one in others)


def words_for(world: World, wanted: RowList) -> list[object]:
    """A command for the list. Each has a file in a form of its own, and its own folder and nodes."""
    random, stem, line = world.random, world.new_folder("rows"), world.command_line()
    words: list[object]
    if isinstance(first := wanted.rows[0], Put):
        puts = [row for row in wanted.rows if isinstance(row, Put)]
        # A whole row as the value keeps the order of its columns.
        file = write_sheet(stem, [json.loads(row.value) for row in puts], random, shuffles=False)
        words = ["import", first.space, file, "--key-column", "id"]
    else:
        payments = [cells_of(row, wanted) for row in wanted.rows if isinstance(row, Transfer)]
        file = write_sheet(stem, payments, random)
        # The memo 007 after a whole amount looks like its last three digits.
        words = ["pay", file] if wanted.is_in_unit else ["pay", file, "--trust-columns"]
        words += ["--new-address", *["--raw"] * (not wanted.is_in_unit), *["--again"] * has_twin(world, wanted)]
    if random.random() < 0.5 or not all(map(is_payable, wanted.rows)):
        words.append("--force")
    sender = next(name for name in PEOPLE if world.address(name) == wanted.sender)
    world.note(f"  {sender} runs `tx {words[0]}` on {file.name} with {line.name}{', by force' * ('--force' in words)}")
    words += ["--label", random.choice((wanted.label, wanted.label.upper())), "--key", world.key_files[sender]]
    return [*line.place, "tx", *words, "--yes", "--timeout", PATIENT_SECONDS if world.serves_users() else 1]


def await_moment(world: World) -> None:
    """Waits for the blocks of none, some or all transactions of a run that has just begun."""
    height, deadline = world.chain.height + world.random.randrange(4), time.monotonic() + KILL_SECONDS_MAX
    while world.chain.height < height and time.monotonic() < deadline and world.serves_users():
        time.sleep(0.005)
        world.chain.advance()
    time.sleep(world.random.uniform(0, 0.1))


def run_and_kill(world: World, wanted: RowList) -> None:
    line, nowhere = [str(word) for word in (world.program.binary, *words_for(world, wanted))], subprocess.DEVNULL
    with subprocess.Popen(line, env=world.program.env, stdin=nowhere, stdout=nowhere, stderr=nowhere) as process:
        await_moment(world)
        process.kill()
    world.note(f"  it is killed, with {wanted.applied(world.chain).total()} rows done")


def covers(state: Model, sender: str, rows: list[Operation]) -> bool:
    """Whether the rows are possible beyond doubt. A row or a marker has less than 1 KiB."""
    if isinstance(first := rows[0], Put):
        space = state.spaces.get(first.space)
        if not space or sender not in (space.owner, *space.writers):
            return False
    costs = (len(rows) + 8) * (state.settings.entry_deposit + state.settings.per_kib)
    return state.balances.get(sender, -1) >= costs + sum(row.amount for row in rows if isinstance(row, Transfer))


def judge_runs(world: World, wanted: RowList, runs: list[tuple[int, Any]]) -> None:
    """What a run calls done is in the chain, and only one run calls a row its own."""
    applied, own = wanted.applied(world.chain), Counter[int]()
    for code, answer in runs:
        world.note(f"  exit code {code}: {answer.get('error', '')!s:.200}")
        done = [one for one in answer.get("results", ()) if one["status"] in ("done", "already_done")]
        lacking = Counter(wanted.rows[one["row"] - 1] for one in done) - applied
        expect(not lacking, Promise.ROW, f"{wanted.label} calls rows done that the chain lacks: {lacking}")
        expect(code or len(done) == len(wanted.rows), Promise.ROW, f"{wanted.label} succeeds with {len(done)} rows")
        for one in (one for one in done if one["status"] == "done" or one["id"]):
            own[one["row"]] += one["status"] == "done"
            found = world.chain.executed.get(one["id"])
            is_there = found and wanted.rows[one["row"] - 1] in found.transaction.operations
            is_true = is_there and found and (found.height, found.effect.outcome) == (one["height"], "applied")
            expect(is_true and own[one["row"]] <= 1, Promise.ROW, f"{wanted.label} says {one}")


def run_to_end(world: World, wanted: RowList) -> None:
    """One run or two at once. A node may die meanwhile."""
    random, chain = world.random, world.chain
    is_calm, height = world.is_calm() and world.has_caught_up(), chain.height
    lines = [words_for(world, wanted) for _ in range(random.choice((1, 1, 2)))]
    with ThreadPoolExecutor() as pool:
        started = [pool.submit(command, world.program, *line) for line in lines]
        if random.random() < 0.2:
            await_moment(world)
            node = random.choice(world.running())
            world.note(f"  kill and start {node.name}")
            world.net.end(node, "kill")
            world.net.start(node)
            # A command that knows no other node may not have reached this one.
            knows_others = all(len(world.net.known_in(folder)) > 1 for folder in (world.net.home, world.net.front))
            knows_others &= not any("--node" in line for line in lines)
            is_calm = is_calm and (knows_others or node not in world.net.outermost())
    runs = [one.result() for one in started]
    chain.advance()
    judge_runs(world, wanted, runs)
    left = [row for row in (Counter(wanted.rows) - wanted.applied(chain)).elements() if is_payable(row)]
    codes = {answer["error"]["code"] for code, answer in runs if code}
    states = [chain.upcoming(at) for at in range(height, chain.height + 1)]
    if is_calm and ("timeout" not in codes or len(states) > HELD_UP_BLOCKS):
        is_possible = all(covers(state, wanted.sender, left or list(wanted.rows[:1])) for state in states)
        excused = set() if all(map(is_payable, wanted.rows)) else {"rows_failed"}
        expect(not is_possible or not left and codes <= excused, Promise.ROW, f"{len(left)} rows are left: {codes}")


def send(world: World, wanted: RowList) -> None:
    world.note(f"{wanted.label} has {len(wanted.rows)} rows such as {wanted.rows[0]!s:.110}")
    is_killed = world.random.random() < 0.6
    if is_killed:
        run_and_kill(world, wanted)
    if not is_killed or world.random.random() < 0.5:
        run_to_end(world, wanted)


@step(2, can_send)
def send_list(world: World) -> None:
    world.orders.lists.append(new_list(world))
    send(world, world.orders.lists[-1])


@step(2, lambda world: can_send(world) and world.orders.lists)
def repeat_list(world: World) -> None:
    """Sends an earlier list again, whatever has happened since. Its label refuses other rows."""
    wanted = world.random.choice(world.orders.lists[-3:])
    if wanted.is_in_unit and not world.chain.state.settings.has_unit:
        world.note("  the chain has gone back to before its unit")
        return
    names = (key for space, key in world.chain.state.records if space.startswith(MARKER_SPACE))
    other = replace(wanted, rows=world.random.choice((wanted.rows[::-1], wanted.rows[1:])))
    is_used = f"list/{wanted.label}".encode() in names and world.is_calm() and world.has_caught_up()
    if is_used and other.rows not in ((), wanted.rows) and world.random.random() < 0.3:
        world.note(f"{wanted.label} gets other rows")
        _, answer = command(world.program, *words_for(world, other))
        expect(answer.get("error", {}).get("code") == "label_used", Promise.ROW, f"other rows get {answer!s:.400}")
    send(world, wanted)


def paid_lists(world: World) -> list[RowList]:
    """Those that have paid a row, and can be written as before."""
    lists = (one for one in world.orders.lists if isinstance(one.rows[0], Transfer) and not has_twin(world, one))
    return [one for one in lists if one.applied(world.chain) and one.is_in_unit <= world.chain.state.settings.has_unit]


@step(1, lambda world: world.is_calm() and paid_lists(world))
def mistype_label(world: World) -> None:
    world.settle()
    wanted = world.random.choice(paid_lists(world))
    world.note(f"{wanted.label} is run under another label")
    words = words_for(world, replace(wanted, label=f"{wanted.label}x"))
    _, answer = command(world.program, *(word for word in words if word != "--again"))
    expect(answer.get("error", {}).get("code") == "already_sent", Promise.ROW, f"the same rows get {answer!s:.400}")


@step(1, lambda world: world.is_calm())
def transfer_all(world: World) -> None:
    world.settle()
    chain, line, name = world.chain, world.command_line(), somebody(world)
    sender, height, count = world.address(name), chain.height, len(chain.executed)
    to = world.random.choice((*map(world.address, PEOPLE), *STRANGERS))

    def rest(state: Model) -> int:
        deposit = state.settings.entry_deposit * (to not in state.balances)
        return state.balances.get(sender, -1) - state.fee(world.draft(name, [Transfer(to, 0)])) - deposit

    is_busy = any(order.draft.sender == sender for order in world.orders.open())
    options = ["--key", world.key_files[name], "--yes", "--new-address", "--again", "--timeout", PATIENT_SECONDS]
    verdict = Verdict.read(line.run("tx", "transfer", sender, to, "all", *options))
    world.note(f"{name} sends all to {to:.8} with {line.name}: {verdict.status} {verdict.code or ''}")
    chain.advance()
    # Transactions that waited can have changed the balance meanwhile.
    rests = [rest(chain.upcoming(at)) for at in range(height, chain.height + 1)]
    drafts = [world.draft(name, [Transfer(to, max(0, amount))]) for amount in rests]
    found = chain.executed.get(verdict.id or "")
    draft = next((one for one in drafts if found and one.operations == found.transaction.operations), drafts[0])
    world.orders.tell(world.orders.add(draft), verdict)
    if len(chain.executed) == count + bool(found) and rests[0] >= 0 and not is_busy and not verdict.is_open:
        is_empty = chain.state.balances[sender] == 0 or sender in (to, chain.state.settings.collector)
        expect(verdict.status == "committed" and is_empty, Promise.ONCE, f"`all` leaves something: {verdict}")
