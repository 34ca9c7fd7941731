"""Steps that keep copies of a chain, and that return to one: `save` and `load`, and forks."""

import shutil
from copy import copy
from dataclasses import replace

from injected_faults import inject
from layouts import complete_layout
from nodes import APP_TOKEN, command, succeed
from operating import dismiss
from promises import Promise, expect
from reading import balances
from world import World, step


def read_states(world: World) -> None:
    """`save` and `load` stop all nodes of the testnet, and start some."""
    for found in succeed(world.program, "testnet", "status", "--dir", world.net.home)["nodes"]:
        node = next(node for node in world.net.nodes if node.name == found["name"])
        node.state, node.clock = "stopped" if found["state"] == "stopped" else "running", 0


def can_copy(world: World) -> bool:
    return world.net.is_testnet and any(node.is_in_testnet and node.ready_height() for node in world.net.nodes)


@step(1.5, can_copy)
def save(world: World) -> None:
    # Their senders would go on, and the copy must have all or nothing of what they send.
    world.close_libraries()
    name = world.new_folder("saved").name
    world.note(f"testnet save {name}")
    refused = world.program.spawn(f"testnet load typo --dir {world.net.home}")
    saved = succeed(world.program, "testnet", "save", name, "--dir", world.net.home)
    expect(refused.wait() == 3, Promise.LOAD, "a copy that does not exist is not refused")
    read_states(world)
    world.chain.advance()
    root = world.chain.blocks[saved["height"]].header.state_root
    expect(saved["root"] == root, Promise.READ, f"the copy has the root {saved['root']}, and not {root}")
    orders = [replace(order, accepted=copy(order.accepted)) for order in world.orders.all]
    world.kept["saved"] = (name, saved["height"], orders, saved["running"])


@step(4, lambda world: can_copy(world) and "saved" in world.kept)
def load(world: World) -> None:
    go_back(world)


def go_back(world: World) -> None:
    (name, height, orders, running), net = world.kept["saved"], world.net
    world.close_libraries()
    world.note(f"testnet load {name}")
    outside = [node for node in net.nodes if not node.is_in_testnet]
    with world.logs.lock:
        world.chain.advance()
        code, answer = command(world.program, "testnet", "load", name, "--dir", net.home)
        if code == 0:
            world.chain.go_back(height, Promise.LOAD)
            # Their logs are those of the abandoned branch.
            net.nodes = [node for node in net.nodes if node not in outside]
    read_states(world)
    if code != 0:
        expect(outside, Promise.LOAD, f"`load` fails: {answer}")
        return
    status = succeed(world.program, "testnet", "status", "--dir", net.home)
    expect(not status["faults"], Promise.LOAD, f"`load` has left the faults {status['faults']}")
    down = [one["name"] for one in status["nodes"] if one["name"] in running and one["state"] in ("stopped", "paused")]
    expect(not down, Promise.LOAD, f"{down} ran when the copy was saved, and not after `load`")
    world.orders.abandoned += world.orders.all[len(orders) :]
    world.orders.all = [replace(order, accepted=copy(order.accepted)) for order in orders]
    world.orders.go_back(height)
    world.kept.pop("archive", None)
    if backup := world.kept.pop("backup", None):
        backup.kill()
    for _ in range(3 * world.has_quorum()):
        world.settle()
    with world.logs.lock:
        net.nodes += outside
        for node in outside:
            dismiss(world, node)
            # After a rollback, validators do sign heights again, and this node has seen both branches.
            shutil.rmtree(node.folder / "evidence", ignore_errors=True)
    complete_layout(world)


def can_reset(world: World) -> bool:
    """`load` may refuse if a node is outside the testnet, which would leave the faults in place."""
    return "saved" in world.kept and world.is_calm() and all(node.is_in_testnet for node in world.net.nodes)


@step(3, lambda world: can_copy(world) and can_reset(world))
def reset(world: World) -> None:
    """A test leaves any faults behind, and one `load` ends them all."""
    random, net = world.random, world.net
    world.close_libraries()
    if len(net.nodes) > 1:
        inject(world, "link", "--delay", "20ms")
        inject(world, "partition", random.choice(net.outermost()).name)
    for node in random.sample(net.nodes, random.randint(1, len(net.nodes))):
        inject(world, random.choice(("kill", "pause")), node.name)
    go_back(world)


@step(1, lambda world: world.is_calm())
def fork(world: World) -> None:
    """A fork has the state of its source, and leaves the source alone."""
    world.settle()
    folder, node = world.new_folder("fork"), world.random.choice(world.net.nodes)
    if not (node.get("status") or {}).get("snapshot"):
        return
    world.note(f"fork {node.name}")
    options = ["--validators", 1, "--base-port", world.program.reserve_ports(), "--detach", "--dir", folder]
    with_token = replace(world.program, env=world.program.env | {"TINTYPE_TOKEN": APP_TOKEN})
    succeed(with_token, "testnet", "--fork", node.url, *options)
    genesis = world.program.read(f"{folder.name}/genesis.json")
    answer = succeed(world.program, "query", "accounts", "--dir", folder)
    carried = succeed(world.program, "query", "block", genesis["continues"]["height"] + 1, "--dir", folder)
    for words in (["verify", "roots"], ["status"]):
        code, _ = command(with_token, *words, "--node", node.url, "--dir", folder)
        expect(code, Promise.VERDICT, f"`{' '.join(words)}` passes for a node of another chain than its genesis")
    succeed(world.program, "testnet", "down", "--dir", folder)
    world.chain.advance()
    if not carried["transactions"]:
        said, truth = balances(world.chain.states[genesis["continues"]["height"]].continued_by(genesis), answer)
        expect(said == truth, Promise.READ, f"the fork has {said}, and not {truth}")
