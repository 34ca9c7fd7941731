"""The step in which an app receives payments, stops in the middle of them, and continues later."""

from typing import Any, NamedTuple

from certified import Chain
from nodes import Node
from promises import Promise, expect
from reading import FOLLOW_SECONDS
from sending import can_send
from statements import true_lines
from world import EVERYBODY, World, step

PAYMENTS_MAX = 12


class Payment(NamedTuple):
    height: int
    id: str
    kind: str
    payer: str | None
    amount: int
    reference: str | None
    memo: str | None


class Cursor(NamedTuple):
    """What an app has saved: a position, and how many payments of its account lie before that."""

    account: str
    position: str
    received: int


def true_payments(chain: Chain, account: str) -> list[Payment]:
    """A transaction's transfers come first, and then one sum for each program that pays out."""
    lines = [line for line in true_lines(chain, account, range(1, chain.height + 1)) if line.change > 0]
    transfers = []
    payouts: dict[tuple[str, str | None], tuple[tuple[int, int], Payment]] = {}
    for line in lines:
        kind, payer = line.movement.kind, line.movement.sender
        payment = Payment(line.height, line.id, kind, payer, line.change, line.reference, line.memo)
        if kind == "transfer":
            transfers.append(((line.height, line.position), payment))
        elif kind == "payout":
            _, earlier = payouts.get((line.id, payer), (None, payment._replace(amount=0)))
            total = payment._replace(amount=earlier.amount + line.change)
            payouts[line.id, payer] = ((line.height, line.position), total)
    return [payment for _, payment in sorted([*transfers, *payouts.values()], key=lambda pair: pair[0])]


def payment_in(answer: Any) -> Payment:
    return Payment(*(answer.get(name) for name in ("height", "id", "kind", "from", "amount", "reference", "memo")))


def new_cursor(world: World) -> Cursor:
    """Lies shortly before one of the account's payments, if it has any."""
    chain, account = world.chain, world.address(world.random.choice(EVERYBODY))
    payments = true_payments(chain, account)
    heights = [one.height - 1 for one in payments if one.height > world.past_from]
    height = world.random.choice(heights or [chain.height])
    position = f"{height}:{chain.blocks[height].hash}:{chain.blocks[height].header.time}"
    return Cursor(account, position, sum(one.height <= height for one in payments))


@step(3, can_send)
def receive(world: World) -> None:
    """Any client continues from the position that another one has given."""
    user, chain = world.user(), world.chain
    cursor = world.kept.pop("receiving", None) or new_cursor(world)
    height, block_hash = int(cursor.position.split(":")[0]), cursor.position.split(":")[1]
    request = {"account": cursor.account, "position": cursor.position, "seconds": FOLLOW_SECONDS}
    if not (block := chain.blocks.get(height)) or block.hash != block_hash:
        if world.is_calm():
            world.settle()
            world.note(f"{user.name} receives after block {height}, which was undone")
            answer = user.ask("payments", limit=1, **request)
            is_told = not answer["payments"] and answer.get("error", {}).get("code") in ("chain_went_back", "pruned")
            expect(is_told, Promise.RECEIVE, f"{user.name} continues after an undone block: {answer!s:.300}")
        return
    truth = true_payments(chain, cursor.account)[cursor.received :][: world.random.randint(1, PAYMENTS_MAX)]

    def sources() -> set[Node]:
        ready = (node for node in user.nodes if node.ready_height() >= truth[-1].height)
        return {node for node in ready if world.first_block_of(node) <= height}

    if not truth or not (before := sources()):
        return
    world.note(f"{user.name} receives {len(truth)} payments after {cursor.position}")
    answer = user.ask("payments", limit=len(truth), **request)
    said = [payment_in(one) for one in answer["payments"]]
    expect(said == truth[: len(said)], Promise.RECEIVE, f"{user.name} receives {said}, and not {truth}")
    for one in answer["payments"]:
        expect(one["verified"] == (one["kind"] == "transfer"), Promise.RECEIVE, f"{user.name} marks {one} wrongly")
    if said:
        position = answer["payments"][-1]["position"]
        world.kept["receiving"] = Cursor(cursor.account, position, cursor.received + len(said))
    if len(said) < len(truth):
        # Only a node that has executed a block knows the amounts of its payouts.
        payouts = {one.height for one in true_payments(chain, cursor.account) if one.kind == "payout"}
        heights = {height, truth[len(said)].height}
        needs_movements = answer.get("error", {}).get("code") == "incomplete" and heights & payouts
        able = before & sources()
        if needs_movements:
            able = {node for node in able if height >= world.first_block and not node.backfills()}
        expect(not able, Promise.RECEIVE, f"{user.name} stops after {len(said)} payments: {answer.get('error')}")
