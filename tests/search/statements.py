"""The step in which a user reads a statement, and its comparison with the model's movements."""

from datetime import datetime, timedelta
from typing import Any, NamedTuple
from urllib.parse import urlencode

from certified import Chain
from model import Movement, memos_of, text_of
from promises import Promise, expect
from reading import read
from sending import can_send
from world import EVERYBODY, TICKER, World, step

from tintype import program_address


class Line(NamedTuple):
    height: int
    position: int
    id: str
    time: int
    movement: Movement
    change: int
    reference: str | None
    memo: str | None


def true_lines(chain: Chain, account: str, heights: range) -> list[Line]:
    lines = []
    for id, one in chain.executed.items():
        reference, memos = text_of("reference", one.transaction.operations), memos_of(one.transaction.operations)
        for moved in one.effect.movements if one.height in heights else ():
            memo, time = memos.pop(0) if moved.kind == "transfer" else None, chain.blocks[one.height].header.time
            if account in (moved.sender, moved.recipient):
                lines.append(Line(one.height, one.index, id, time, moved, moved.change_of(account), reference, memo))
    return lines


def line_in(line: Any) -> Line:
    movement = Movement(line["kind"], line["from"], line["to"], line["amount"])
    texts = line.get("reference"), line.get("memo")
    return Line(line["height"], line["index"], line["id"], line["time"], movement, line["change"], *texts)


def heights_in(gaps: Any) -> set[int]:
    return {height for gap in gaps for height in range(gap["from"], gap["to"] + 1)}


def faults_of(chain: Chain, account: str, answer: Any, is_open: bool) -> list[str]:
    """Whatever it says is true, and whatever it lacks is at a height that it calls missing."""
    heights, missing = range(answer["since"], answer["until"] + 1), heights_in(answer["missing"])
    said, truth = [line_in(line) for line in answer["lines"]], true_lines(chain, account, heights)
    faults = []
    if [line for line in said if line.height not in missing] != [line for line in truth if line.height not in missing]:
        faults.append(f"it adds {set(said) - set(truth)}, lacks {set(truth) - set(said)}, or has another order")
    rest = iter(truth)
    if not all(line in rest for line in said):
        faults.append(f"it has false lines at its missing heights: {set(said) - set(truth)}")
    if answer["complete"] == bool(missing or is_open):
        faults.append(f"`complete` is {answer['complete']}, and `missing` is {answer['missing']}")
    balance, closing = (chain.states[at].balances.get(account, 0) for at in (heights.start - 1, heights.stop - 1))
    figures = [("opening", answer["opening"], balance), ("closing", answer["closing"], closing)]
    figures.append(("unexplained", answer["unexplained"], closing - balance - sum(line.change for line in said)))
    for line in answer["lines"]:
        balance += line["change"]
        figures.append((f"the balance at {line['height']}", line["balance"], balance))
    wrong = (one for one in figures if one[1] != one[2] and (answer["complete"] or one[1] is not None))
    return faults + [f"{name} is {figure}, and not {true}" for name, figure, true in wrong]


def an_end(world: World, height: int | None) -> str | None:
    """A height, or the time of its block."""
    if not height or world.random.random() < 0.7:
        return str(height) if height else None
    moment = datetime(1970, 1, 1) + timedelta(milliseconds=world.chain.blocks[height].header.time)
    return moment.isoformat(timespec="milliseconds") + "Z"


@step(4, can_send)
def read_statement(world: World) -> None:
    random, chain = world.random, world.chain
    people = map(world.address, (*EVERYBODY, *EVERYBODY, TICKER, "faucet"))
    account = random.choice((*people, *world.holders, *map(program_address, sorted(chain.state.programs))))
    since, until = (random.choice((None, at)) for at in sorted(random.randint(1, chain.height) for _ in range(2)))
    period, height = [an_end(world, since), an_end(world, until)], chain.height
    query = urlencode({name: end for name, end in zip(("since", "until"), period, strict=True) if end})
    ready = [node for node in world.running() if node.ready_height() >= height]
    # A time is checked against the block at that time, and no header leads across a hole.
    is_behind_hole = world.has_hole and until is not None and period[1] != str(until) and until < world.past_from
    path = "blocks/none" if is_behind_hole else f"accounts/{account}/movements?{query}"
    user, answer = read(world, "statement", path, Promise.STATEMENT, name=account, period=period)
    if not answer:
        return
    shown = f"{user.name} gets a statement from {answer['since']} to {answer['until']}"
    world.note(f"  {len(answer['lines'])} lines, and {answer['missing'] or 'nothing'} missing")
    # A node cannot tell at which of the heights that it lacks a time is.
    is_widened = answer["since"] == 1 and not answer["complete"] and period[0] != str(since)
    is_open = until is not None and not answer["closed"]
    may_be_open = period[1] != str(until) and (until == height or not any(node in user.nodes for node in ready))
    expect(may_be_open or not is_open, Promise.STATEMENT, f"{shown} that is not closed")
    is_early = answer["closed"] and period[1] != str(until) and until in (None, chain.height)
    expect(not is_early, Promise.STATEMENT, f"{shown} that is closed without a later block")
    is_asked = is_open or (answer["since"] == (since or 1) or is_widened) and until in (None, answer["until"])
    expect(is_asked and answer["until"] <= chain.height, Promise.STATEMENT, f"{shown}, and not {since} to {until}")
    faults = faults_of(chain, account, answer, is_open)
    expect(not faults, Promise.STATEMENT, f"{shown}: {'; '.join(faults)}")
    # A node has the movements of the blocks that it has executed itself.
    keepers = [node for node in ready if node in user.nodes and not node.backfills()]
    firsts = [max(world.first_block_of(node), world.first_block) for node in keepers]
    is_kept = any(first == 1 or first < (since or 1) for first in firsts)
    expect(not (answer["missing"] and is_kept), Promise.STATEMENT, f"{shown} without {answer['missing']}, but {firsts}")
