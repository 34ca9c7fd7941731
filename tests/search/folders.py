"""A step in which a stopped node's folder keeps it from starting."""

from nodes import command
from promises import Promise, expect
from world import World, step

# Files that each prevent a start, with the remedy for them.
OBSTACLES = {"joining": "finish_join", "replaced": "switch_folder", "start-once": "fix_files"}


@step(1, lambda world: world.net.having("stopped"))
def block_start(world: World) -> None:
    node = world.random.choice(world.net.having("stopped"))
    name, kind = world.random.choice(list(OBSTACLES.items()))
    world.note(f"the folder of {node.name} has a file {name}")
    (node.folder / name).write_text("--unknown")
    for words in (["node"], ["status", "--ready"], ["doctor"]):
        code, answer = command(world.program, *words, "--dir", node.folder)
        kinds = [remedy["kind"] for remedy in answer.get("remedies", ())]
        expect(code and kind in kinds and "start" not in kinds, Promise.HEALTH, f"`{words[0]}` advises {kinds}")
    (node.folder / name).unlink()
