"""Steps that keep copies of a chain, and that return to one: `save` and `load`, and forks."""

import shutil
from copy import copy
from dataclasses import replace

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
    world.kept["saved"] = (name, saved["height"], orders)


@step(4, lambda world: can_copy(world) and "saved" in world.kept)
def load(world: World) -> None:
    (name, height, orders), net = world.kept["saved"], world.net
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
