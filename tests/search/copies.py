"""A step in which an operator runs a copy of a node's folder beside the original."""

import re
import shutil

from nodes import Node, wait
from operating import a_node
from promises import Promise, expect
from world import World, step


@step(0.5, lambda world: world.is_calm() and len(world.chain.state.validators[2]) > 1)
def run_copy(world: World) -> None:
    """The copy has other ports and an empty list of peers. It knows the validators, but must not dial them."""
    world.settle()
    original = a_node(world, "running")
    folder = world.new_folder("copy")
    world.note(f"{folder.name} is a copy of {original.name} without peers")
    world.net.end(original, "stop")
    shutil.copytree(original.folder, folder)
    world.net.start(original)
    port = world.program.reserve_ports()
    file = folder / "tintype.toml"
    text = re.sub(r"(?ms)^peers = \[.*?\]$", "peers = []", file.read_text())
    text = text.replace(f"/tcp/{original.port}", f"/tcp/{port}")
    file.write_text(text.replace(original.url.removeprefix("http://"), f"127.0.0.1:{port + 1}"))
    copy = Node(folder, False)
    world.net.start(copy)
    wait(Promise.LIVE, f"{copy.name} finds no peer", lambda: "cannot follow the chain" in str(copy.get("status")))
    expect(not copy.get("status")["peers"], Promise.LIVE, f"{copy.name} has connected to the chain")
    world.net.end(copy, "kill")
    shutil.rmtree(folder)
