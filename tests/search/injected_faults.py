"""Steps in which links are cut or slow, and in which a node diverges. The printed remedies end each fault."""

from typing import Any

from disasters import carry_on, recover
from harness.faults import cut_off
from nodes import SENTRY_SUFFIX, Node, command, succeed
from promises import Promise, expect
from remedies import Operator
from sending import send_a_burst
from verdicts import judge_verdicts
from world import World, step


def testnet_nodes(world: World) -> list[Node]:
    return [node for node in world.net.nodes if node.is_in_testnet]


def inject(world: World, *words: str) -> Any:
    world.note(f"testnet {' '.join(words)}")
    return succeed(world.program, "testnet", *words, "--dir", world.net.home)


def heal_as_advised(world: World) -> None:
    remedies = succeed(world.program, "testnet", "status", "--dir", world.net.home)["remedies"]
    kinds = [remedy["kind"] for remedy in remedies]
    expect(kinds[:1] == ["heal"] and "restore" not in kinds, Promise.REMEDY, f"the advice for a fault is {kinds}")
    inject(world, "heal")
    recover(Operator(world), world.chain.height)


@step(1.2, lambda world: world.is_calm() and len(world.net.nodes) > 1)
def partition(world: World) -> None:
    """A testnet splits into any groups. On separate hosts, one node or two reach only their clients."""
    if len(testnet_nodes(world)) > 1:
        split_testnet(world)
    else:
        cut_off_hosts(world)


def cut_off_hosts(world: World) -> None:
    nodes = world.random.sample(world.net.nodes, world.random.choice((1, 2)))
    world.note(f"cut off {', '.join(node.name for node in nodes)}")
    with cut_off(world.program.env, [node.folder for node in nodes]):
        send_a_burst(world, takes_snapshot=False)
        for node in nodes:
            node.state = "cut off"
        carry_on(world)
    recover(Operator(world), world.chain.height)


def split_testnet(world: World) -> None:
    random, nodes = world.random, testnet_nodes(world)
    is_one_way = random.random() < 0.3
    group_count = 2 if is_one_way else random.randint(2, len(nodes))
    random.shuffle(nodes)
    groups = [[node] for node in nodes[:group_count]]
    for node in nodes[group_count:]:
        random.choice(groups).append(node)
    # The last group is not named. So its sentries go with their validators, and it includes the outside nodes.
    for group in groups[:-1]:
        sentries = {node.name + SENTRY_SUFFIX for node in group}
        group += [node for node in groups[-1] if node.name in sentries]
        groups[-1] = [node for node in groups[-1] if node.name not in sentries]
    if not groups[-1]:
        return
    groups[-1] += [node for node in world.net.nodes if not node.is_in_testnet]
    named = [",".join(node.name for node in group) for group in groups[:-1]]
    inject(world, "partition", *named, *["--one-way"] * is_one_way)
    heights = {node: node.get("status")["height"] for node in world.net.nodes}
    send_a_burst(world, takes_snapshot=False)
    if random.random() < 0.3:
        inject(world, "restart", random.choice(nodes).name)

    powers = world.chain.state.validators[1]
    strongest = max(groups, key=lambda group: sum(powers.get(node.key.address, 0) for node in group))
    cut = [node for node in world.net.nodes if node not in strongest]
    for node in cut:
        node.state = "cut off"
    carry_on(world)
    # Votes that had arrived before the cut can still decide the block under way, and the next one.
    last_possible = max(heights.values()) + 2
    for node in [] if is_one_way else cut:
        height = (node.get("status") or {"height": 0})["height"]
        expect(height <= last_possible, Promise.FAULT, f"{node.name} got block {height} through the partition")
    if not is_one_way and random.random() < 0.25:
        judge_verdicts(world)
    heal_as_advised(world)


@step(0.8, lambda world: world.is_calm() and len(testnet_nodes(world)) > 1)
def slow_links(world: World) -> None:
    random = world.random
    names = [node.name for node in random.sample(testnet_nodes(world), random.randrange(3))]
    delay = random.choice(("0ms", "20ms", "150ms"))
    inject(world, "link", *names, "--delay", delay, "--rate", random.choice(("2mbit", "20mbit")))
    carry_on(world)
    heal_as_advised(world)


def dispensable(world: World) -> list[Node]:
    return [node for node in testnet_nodes(world) if world.has_quorum(without=node)]


@step(0.8, lambda world: world.is_calm() and dispensable(world))
def diverge(world: World) -> None:
    diverge_and_repair(world, world.random.choice(dispensable(world)))


def diverge_and_repair(world: World, node: Node) -> None:
    recover(Operator(world), world.chain.height)
    inject(world, "diverge", node.name)
    node.state = "diverged"
    code, roots = command(world.program, "verify", "roots", "--dir", world.net.home)
    found = [one["name"] for one in roots.get("nodes", ()) if one["diverged"]]
    expect(code == 4 and found == [node.name], Promise.FAULT, f"`verify roots` misses {node.name}: {roots}")
    for report in (roots, command(world.program, "status", "--dir", world.net.home)[1]):
        blamed = [one["name"] for one in report["nodes"] + report["others"] if one["verdict"]["result"] == "differs"]
        expect(blamed == [node.name], Promise.FAULT, f"{node.name} has diverged, but the verdicts blame {blamed}")
    judge_verdicts(world)
    carry_on(world)
    recover(Operator(world), world.chain.height)
    judge_verdicts(world)
