"""Steps about nodes that depend on one relay, which is new, behind or crowded."""

import time

from certified import records_of
from disasters import recover, wipe
from injected_faults import dispensable, diverge_and_repair, heal_as_advised, inject
from layouts import new_follower
from nodes import Node, wait
from operating import dismiss, limit_blocks, prunes
from promises import Broken, Promise, expect
from remedies import Operator
from verdicts import judge_verdicts
from world import LAST_VALID, TICKER, World, step

from tintype import Put, TakeSnapshot, Transfer

CROWD = 4
# A node that has just started gives its peers 5 s to offer its next block, and only then jumps.
JUMP_SECONDS, HEAD_START_SECONDS = 7, 4
HEAVY_BLOCKS, LAG_BLOCKS = 15, 5
# For so long, a node may be ready although its relay knows that both are behind.
LAG_SECONDS = 4


def leave_behind(world: World) -> int:
    """Waits until the live nodes have a snapshot some blocks ahead. Returns a height before that snapshot."""
    for _ in range(4):
        world.tick()
    height = world.chain.height
    world.tick()

    def has_snapshot() -> bool:
        world.tick(TakeSnapshot())
        return all(((node.get("status") or {}).get("snapshot") or {"height": 0})["height"] > height for node in live)

    live = world.live()
    wait(Promise.LIVE, "all nodes have a new snapshot", has_snapshot)
    return height


def replaceable(world: World) -> list[Node]:
    """Followers that the chain can do without. Relays are preferred."""
    nodes = [node for node in world.net.nodes if node not in world.validators() and world.has_quorum(without=node)]
    return [node for node in nodes if len(world.live(without=node)) + 1 < len(world.net.nodes)] or nodes


def stored_heights(node: Node) -> set[int]:
    """Includes the blocks that it has set aside."""
    try:
        return {height for file in node.folder.glob("ledger*/**/*.log") for height, _, _ in records_of(file)}
    except FileNotFoundError:
        return stored_heights(node)


def judge_history(world: World, node: Node, first: int, last: int) -> None:
    """The node had the blocks from `first` to `last`, and may have jumped to a snapshot since."""

    def keeps_blocks() -> bool:
        return stored_heights(node) >= set(range(first, last + 1))

    def has_done_its_part() -> bool:
        status = node.get("status")
        if not status or status["problems"]:
            return False
        if status["earliest_block"] <= first:
            return bool(node.get(f"blocks/{first}"))
        can_fill = any(one.get(f"blocks/{status['earliest_block'] - 1}") for one in world.net.neighbours(node))
        return not can_fill and node.has_gap()

    try:
        wait(Promise.HISTORY, f"{node.name} has its blocks {first} to {last}", keeps_blocks, JUMP_SECONDS)
        wait(Promise.HISTORY, f"{node.name} serves block {first} again, or has a notice", has_done_its_part)
    except Broken as broken:
        said = {name: (node.get("status") or {}).get(name) for name in ("earliest_block", "problems", "notices")}
        expect(False, Promise.HISTORY, f"{str(broken).partition(': ')[2]}: {said}")


@step(1, lambda world: world.is_calm() and replaceable(world))
def set_up_anew(world: World) -> None:
    """A follower starts over from a snapshot, so it lacks the blocks that the nodes behind it need."""
    relay, operator = world.random.choice(replaceable(world)), Operator(world)
    live = world.live(without=relay)
    behind = [node for node in world.net.nodes if node is not relay and node not in live and not prunes(node)]
    for node in behind:
        if world.random.random() < 0.5:
            limit_blocks(world, node, 'keep_bytes = "50GiB"')
    world.settle()
    statuses = {node: node.get("status") for node in behind}
    wipe(operator, relay)
    if relay.is_in_testnet and world.random.random() < 0.5:
        relay.set_backfill(False)
    leave_behind(world)
    recover(operator, world.chain.height)
    kept = [(node, max(world.first_block, one["earliest_block"]), one["height"]) for node, one in statuses.items()]
    for node, first, last in kept:
        judge_history(world, node, first, last)
    if relay.wants_older_blocks():
        judge_backfill(world, relay)
    elif any(node.has_gap() for node in behind) and world.random.random() < 0.5:
        start_backfill(world, relay)
        for node, first, last in kept:
            judge_history(world, node, first, last)


def start_backfill(world: World, relay: Node) -> None:
    """Follows the notice about a gap."""
    world.note(f"{relay.name} restarts with backfill")
    world.net.end(relay, "stop")
    relay.set_backfill(True)
    world.net.start(relay)
    world.settle()
    judge_backfill(world, relay)


def judge_backfill(world: World, relay: Node) -> None:
    """Waits until the relay has the blocks that its peers keep."""
    keepers = [node for node in world.net.neighbours(relay) if not prunes(node) and not prunes(relay)]
    first = max(world.first_block, min(map(world.first_block_of, keepers), default=LAST_VALID))
    wait(Promise.HISTORY, f"{relay.name} has block {first}", lambda: world.first_block_of(relay) <= first)


def follow(world: World, guest: Node) -> None:
    height = world.chain.height
    wait(Promise.LIVE, f"{guest.name} follows the chain", lambda: guest.ready_height() >= height)


def expect_no_jump(world: World, guest: Node, relay: Node, line: str, height: int) -> None:
    """The guest may start before its peer, so that its first offer of a snapshot comes late."""
    if starts_first := world.random.random() < 0.5:
        world.net.end(relay, "stop")
    guest.launch(world.program, line)
    deadline = time.monotonic() + JUMP_SECONDS
    if starts_first:
        time.sleep(HEAD_START_SECONDS)
        world.net.start(relay)
        wait(Promise.LIVE, f"{guest.name} finds its peer", lambda: (guest.get("status") or {"peers": 1})["peers"])
        deadline = time.monotonic() + JUMP_SECONDS - HEAD_START_SECONDS
    while time.monotonic() < deadline and (status := guest.get("status")):
        if status["height"] >= height:
            # A relay that has the blocks lets the guest execute them, until it compares the trusted one.
            is_executing = not status["ready"] and status["origin"] and status["origin"]["from"] != "snapshot"
            expect(is_executing, Promise.TRUST, f"{guest.name} has passed block {height} unchecked")
            wait(Promise.TRUST, f"{guest.name} stops at the false block", lambda: not guest.get("status"))
        time.sleep(0.2)


@step(0.4, World.is_calm)
def trust_a_block(world: World) -> None:
    """A new or returning guest names a block, and gets a peer that has started from a later snapshot."""
    random, net, gateways = world.random, world.net, world.net.gateways()
    relay, guest = new_follower(world, "pruned"), new_follower(world, "trusting", gateways)
    is_right, is_returning = random.random() < 0.35, random.random() < 0.5
    if is_returning:
        net.start(guest)
        follow(world, guest)
        net.end(guest, "stop")
    height = leave_behind(world)
    block_hash = world.chain.blocks[height].hash if is_right else random.randbytes(32).hex()
    line = f"node --dir {guest.folder} --trust {height}:{block_hash}"
    world.note(f"{guest.name} {'returns' if is_returning else 'is new'}, and trusts block {height}; right: {is_right}")

    def start_and_follow() -> None:
        failure = guest.launch(world.program, line)
        expect(not failure, Promise.TRUST, f"{guest.name} does not start with the right hash: {failure}")
        guest.state = "running"
        world.tick()
        follow(world, guest)
        net.end(guest, "stop")

    if has_checked := is_right and any(not prunes(node) and node.get(f"blocks/{height}") for node in gateways):
        start_and_follow()
    guest.dial_only(relay)
    net.start(relay)
    follow(world, relay)
    if has_checked:
        start_and_follow()
    elif not (is_right and relay.get(f"blocks/{height}")):
        expect_no_jump(world, guest, relay, line, height)
    for node in (guest, relay):
        net.end(node, "kill")


@step(0.3, lambda world: world.is_calm() and world.net.is_testnet)
def lag_behind_relay(world: World) -> None:
    """A guest's only peer catches up over a slow link."""
    net = world.net
    relay = new_follower(world, "slow", [world.random.choice(net.known_in(net.home))])
    guest = new_follower(world, "behind", [relay])
    world.note(f"{guest.name} follows {relay.name}, which misses {HEAVY_BLOCKS} blocks")
    world.send(world.command_line(), "faucet", [[Transfer(world.address(TICKER), 10**7)]])
    for node in (relay, guest):
        net.start(node)
        follow(world, node)
    net.end(relay, "kill")
    for _ in range(HEAVY_BLOCKS):
        world.tick(Put("nowhere", b"a", world.random.randbytes(60_000)))
    inject(world, "link", "--rate", "800kbit")
    net.start(relay)
    behind, since = world.chain.height - LAG_BLOCKS, time.monotonic()

    def has_caught_up() -> bool:
        nonlocal since
        is_ready = guest.is_ready()
        status, now = relay.get("status"), time.monotonic()
        if not (is_ready and status and status["sync"] and not status["ready"]):
            since = now
        expect(now - since < LAG_SECONDS, Promise.READY, f"{guest.name} is ready, but its relay is far behind {behind}")
        return bool(status and status["height"] >= behind)

    wait(Promise.LIVE, f"{relay.name} catches up", has_caught_up)
    heal_as_advised(world)
    follow(world, guest)
    for node in (guest, relay):
        net.end(node, "kill")


@step(0.2, World.is_calm)
def crowd_a_relay(world: World) -> None:
    """One node gets more peers than it forwards gossip to. A validator may diverge meanwhile."""
    relay = world.random.choice(world.net.gateways())
    world.note(f"{CROWD} API nodes have only {relay.name} as their peer")
    crowd = [new_follower(world, "crowd", [relay]) for _ in range(CROWD)]
    for node in crowd:
        world.net.add(node)
    world.settle()
    if validators := [node for node in dispensable(world) if node in world.validators() and node is not relay]:
        diverge_and_repair(world, world.random.choice(validators))
    else:
        judge_verdicts(world)
    for node in crowd:
        dismiss(world, node)
