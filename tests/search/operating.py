"""Steps in which nodes fail, return, join and prune, and in which the operator checks them."""

import json
import os
import re
import shutil
import time
from collections.abc import Sequence
from pathlib import Path

from nodes import Layout, Node, Role, addresses, command, succeed, testnet_node, wait
from orders import Order, Verdict
from promises import Broken, Promise, expect
from remedies import Operator
from sending import admit
from world import SOME_NODE, World, step

NODES_MAX = {Layout.MESH: 6, Layout.SENTRIES: 10, Layout.LINE: 8}
# The manual gives a node 15 s to report an absent validator.
NOTICE_SECONDS = 40


def a_node(world: World, *states: str) -> Node:
    return world.random.choice(world.net.having(*states))


def may_fail(world: World) -> bool:
    """Faults do not pile up, or most steps would meet a dead network."""
    return bool(world.running()) and len(world.faulty()) < 2


@step(2, may_fail)
def kill(world: World) -> None:
    node, how = a_node(world, "running"), world.random.choice(("kill", "kill", "stop"))
    world.note(f"{how} {node.name}")
    world.net.end(node, how)


@step(1.5, may_fail)
def pause(world: World) -> None:
    node = a_node(world, "running")
    world.note(f"pause {node.name}")
    world.net.pause(node)


@step(1.5, lambda world: world.has_quorum() and len(world.running()) > 1)
def lose_quorum(world: World) -> None:
    while world.has_quorum() and len(world.running()) > 1:
        node, pauses = a_node(world, "running"), world.random.random() < 0.6
        world.note(f"{'pause' if pauses else 'kill'} {node.name}")
        world.net.pause(node) if pauses else world.net.end(node, "kill")


def bring_back(world: World, node: Node) -> None:
    world.note(f"bring back {node.name}")
    if node.clock:
        world.net.end(node, "kill")
        node.clock = 0
    world.net.resume(node) if node.state == "paused" else world.net.start(node)


@step(8, lambda world: world.faulty())
def recover_node(world: World) -> None:
    """The next step meets a node that is still behind."""
    bring_back(world, world.random.choice(world.faulty()))


def heal_all(world: World) -> None:
    """Ends all faults. Then whatever a node has accepted is decided, unless it had to be dropped."""
    for node in world.faulty():
        bring_back(world, node)
    world.settle()

    def is_decided() -> bool:
        world.chain.advance()
        state, orders = world.chain.upcoming(), world.orders
        waiting = [order for order in orders.open() if order.signed and state.admits(order.signed)]
        return all(orders.may_be_dropped(order, world.chain.height) for order in waiting)

    wait(Promise.WAITED, "all accepted transactions are decided", is_decided, NOTICE_SECONDS)
    for order in world.orders.open():
        for node in world.running():
            if order.signed and (answer := node.get(f"transactions/{order.signed.id}")):
                world.orders.tell(order, Verdict.read(answer))


@step(8, lambda world: world.faulty())
def heal(world: World) -> None:
    for node in [node for node in world.faulty() if node.clock]:
        bring_back(world, node)
    Operator(world).follow_remedies()
    heal_all(world)


@step(1.5, lambda world: world.running())
def restart(world: World) -> None:
    """Kills one running node or all, and starts them again. They gain foreign entries, or lose scratch files."""
    nodes = world.random.choice((world.running(), [a_node(world, "running")]))
    world.note(f"kill and start {', '.join(node.name for node in nodes)}")
    for node in nodes:
        world.net.end(node, "kill")
    for node in nodes:
        if (files := sorted(node.folder.glob("scratch/*"))) and world.random.random() < 0.5:
            file, is_deleted = world.random.choice(files), world.random.random() < 0.5
            world.note(f"{'delete' if is_deleted else 'cut'} scratch/{file.name} of {node.name}")
            file.unlink() if is_deleted else os.truncate(file, file.stat().st_size // 2)
        for folder in [*node.folder.glob("wal"), *node.folder.glob("snapshots/manifests")]:
            (folder / ".Trashes").mkdir(exist_ok=True)
        world.net.start(node)


@step(2, lambda world: world.has_quorum())
def make_blocks(world: World) -> None:
    """Nodes that are down fall behind, and those with a limit prune."""
    count = world.random.choice((3, 10, 25))
    world.note(f"{count} blocks")
    for _ in range(count):
        world.tick()


def prunes(node: Node) -> bool:
    """No seed reaches the limit that the search puts on bytes."""
    return "keep_blocks" in node.settings().get("ledger", ())


@step(1.5, lambda world: not all(map(prunes, world.running())))
def prune(world: World) -> None:
    limit_blocks(world, world.random.choice([node for node in world.running() if not prunes(node)]), "keep_blocks = 8")


def limit_blocks(world: World, node: Node, limit: str) -> None:
    world.note(f"{node.name} has {limit}")
    world.net.end(node, "stop")
    file = node.folder / "tintype.toml"
    text = re.sub(r"(?m)^keep = \d+", "keep = 2", file.read_text())
    text = re.sub(r"\[ledger\]\nkeep_bytes = .*\n", "", text)
    file.write_text(f"{text}\n[ledger]\n{limit}\n")
    world.net.start(node)


@step(1, lambda world: world.running())
def limit_memory(world: World) -> None:
    """The states of the search take some kilobytes, so the larger budgets are outgrown later."""
    node, budget = a_node(world, "running"), world.random.choice((1, 10_000, 40_000, 1 << 30))
    world.note(f"{node.name} has {budget} bytes for its state")
    world.net.end(node, "stop")
    file = node.folder / "tintype.toml"
    text = re.sub(r"\[state\]\nmemory = \d+\n", "", file.read_text())
    file.write_text(f"{text}\n[state]\nmemory = {budget}\n")
    world.net.start(node)


def may_join(world: World) -> bool:
    has_way_in = any(node in world.live() for node in world.net.gateways())
    return has_way_in and len(world.net.nodes) < NODES_MAX[world.net.layout]


@step(1.5, lambda world: may_join(world) and world.net.is_testnet)
def join(world: World) -> None:
    options = world.random.choice(([], ["--sync", "snapshot"], ["--sync", "blocks"], ["--backfill"], ["--no-backfill"]))
    name = world.new_folder(world.random.choice(("a", "z"))).name
    world.note(f"testnet add {name} {' '.join(options)}")
    succeed(world.program, "testnet", "add", name, *options, "--timeout", 100, "--dir", world.net.home)
    world.net.add(testnet_node(world.net.home / name, world.net.layout))
    world.close_libraries()


@step(1, lambda world: may_join(world) and world.net.is_testnet and world.is_calm())
def join_and_leave(world: World) -> None:
    """Afterwards, `check_health` finds no trace of the node."""
    world.settle()
    name, home = world.new_folder("guest").name, world.net.home
    world.note(f"testnet add {name}, and testnet remove {name}")
    succeed(world.program, "testnet", "add", name, "--timeout", 100, "--dir", home)
    drop_blocks(world, "remove", name)
    code, pending = command(world.program, "query", "pending", "--dir", home)
    asked = [node["name"] for node in pending.get("nodes", ())]
    expect(code == 0 and name not in asked, Promise.HEALTH, f"{name} is still there: {pending!s:.500}")
    for one in pending["transactions"]:
        expect(one["id"] not in world.chain.executed, Promise.READ, f"{one['id']} is committed, and still pending")


def drop_blocks(world: World, verb: str, name: str, *options: object) -> None:
    """Runs `testnet remove` or `resync`, which may refuse only if no other node of the testnet has all blocks."""
    words = ["testnet", verb, name, *options, "--dir", world.net.home]
    others = [node for node in world.running() if node.is_in_testnet and node.name != name and not prunes(node)]
    has_copy = any((node.get("status") or {}).get("earliest_block") == 1 for node in others)
    code, answer = command(world.program, *words)
    if code:
        is_right = answer["error"]["code"] == "still_needed" and not has_copy
        expect(is_right, Promise.HISTORY, f"`testnet {verb}` fails: {answer}")
        succeed(world.program, *words, "--force")


def outside_node(world: World, folder: Path, only_peers: Sequence[Node] = ()) -> Node:
    """Creates a node with a folder of its own, at the edge of the network unless it gets `only_peers`."""
    options = addresses(world.program.reserve_ports(), [node.port for node in only_peers or world.net.gateways()])
    options += ["--no-discovery"] * bool(only_peers)
    succeed(world.program, "init", "--genesis", world.net.genesis_file, *options, "--dir", folder)
    return Node(folder, False, Role.OUTER)


@step(1, lambda world: may_join(world) and (world.is_calm() or not world.chain.state.access.is_private))
def join_from_outside(world: World) -> None:
    node = outside_node(world, world.new_folder("outside"))
    world.note(f"{node.name} joins with a folder of its own")
    if world.chain.state.access.is_private:
        admit(world, node)
    world.net.add(node)
    world.close_libraries()


@step(2, lambda world: may_join(world) and world.is_calm())
def join_by_invitation(world: World) -> None:
    """The first attempt is killed at some point. Afterwards, the node's folder knows all validators."""
    world.settle()
    program, host, folder = world.program, world.random.choice(world.net.gateways()), world.new_folder("invited")
    world.note(f"{folder.name} joins with an invitation of {host.name}")
    line = succeed(program, "invite", "--dir", host.folder)["invitation"]
    words = ["join", line, *addresses(program.reserve_ports(), []), "--dir", str(folder)]
    killed = program.spawn(" ".join(words))
    wait(Promise.LIVE, f"{folder.name} has a key", (folder / "process.lock").exists)
    time.sleep(world.random.random() / 3)
    killed.kill()
    killed.wait()
    node = Node(folder, False, Role.OUTER)
    if world.chain.state.access.is_private:
        expect(not (folder / "genesis.json").exists(), Promise.CLOSED, f"{node.name} has the genesis")
        admit(world, node)
    joined = succeed(program, *words)
    expect(joined["chain_id"] == world.net.chain_id, Promise.LIVE, f"{node.name} has joined {joined}")
    has_past = (folder / "past").exists() or not (host.folder / "past").exists()
    expect(has_past, Promise.LIVE, f"{node.name} lacks the past")
    node.read_links()
    world.net.add(node)
    world.close_libraries()

    def knows_validators() -> bool:
        code, roots = command(program, "verify", "roots", "--no-strict", "--dir", folder)
        known = roots.get("nodes", []) + roots.get("others", []) * (world.net.layout is not Layout.MESH)
        validators = [one for one in known[1:] if one.get("validator", True)]
        return not code and len(validators) == len(world.chain.state.validators[2])

    wait(Promise.LIVE, f"{node.name} compares itself with the validators", knows_validators)


def dismiss(world: World, node: Node) -> None:
    """Removes a node for good."""
    world.net.remove(node)
    world.close_libraries()
    forget_accepted(node, world.orders.all)
    if "saved" in world.kept:
        forget_accepted(node, world.kept["saved"][2])


def forget_accepted(node: Node, orders: list[Order]) -> None:
    for order in orders:
        order.accepted = {name: at for name, at in order.accepted.items() if name not in (node.name, SOME_NODE)}


@step(1.5, lambda world: world.is_calm() and world.net.is_testnet and len(world.chain.state.validators[0]) > 3)
def resync(world: World) -> None:
    world.settle()
    node = world.random.choice(world.net.known_in(world.net.home))
    if world.has_quorum(without=node):
        world.note(f"testnet resync {node.name}")
        drop_blocks(world, "resync", node.name, "--timeout", 100)
        notices = (node.get("status") or {}).get("notices", ())
        expect("a gap" not in str(notices), Promise.HISTORY, f"{node.name} still wants its old blocks: {notices}")


@step(1, lambda world: world.is_calm() and any(world.has_quorum(without=node) for node in world.net.nodes[1:]))
def skew_clock(world: World) -> None:
    node = world.random.choice([node for node in world.net.nodes if world.has_quorum(without=node)])
    world.net.end(node, "stop")
    node.clock = world.random.choice((-300, 300))
    world.note(f"the clock of {node.name} is off by {node.clock} s")
    world.net.start(node)


def expect_health(world: World, is_healthy: bool, why: str, *line: object) -> None:
    last: list[object] = []

    def agrees() -> bool:
        code, document = command(world.program, *line)
        problems = [node["problems"] for node in document.get("nodes", ()) if node.get("problems")]
        last[:] = [problems or [check for check in document.get("checks", ()) if not check["ok"]]]
        return (code == 0) == is_healthy

    try:
        wait(Promise.HEALTH, "", agrees, NOTICE_SECONDS * (2 if is_healthy else 1))
    except Broken:
        expect(False, Promise.HEALTH, f"`{line[0]}` {'fails' if is_healthy else 'passes'} with {why}: {last}")


@step(2.5, lambda world: world.running())
def check_health(world: World) -> None:
    net, faulty = world.net, world.faulty()
    why = ", ".join(f"{node.name} {node.state}, {node.clock} s off" for node in faulty) or "no fault"
    world.note(f"status and doctor, with {why}")
    expect_health(world, not faulty, why, "status", "--dir", net.desk)
    # A node that is merely stopped is no fault of its folder.
    for node in [node for node in faulty if node.state != "stopped"] if faulty else [a_node(world, "running")]:
        expect_health(world, not faulty, why, "doctor", "--dir", net.home if node.is_in_testnet else node.folder)


@step(1, lambda world: world.is_calm())
def misplace_genesis(world: World) -> None:
    world.settle()
    node = a_node(world, "running")
    world.note(f"{node.name} has the genesis of another chain for a while")
    file = node.folder / "genesis.json"
    kept = shutil.move(file, world.new_folder("genesis"))
    file.write_text(json.dumps(world.net.genesis | {"chain_name": "another"}))
    expect_health(world, False, "another genesis", "doctor", "--dir", node.folder)
    shutil.move(kept, file)
