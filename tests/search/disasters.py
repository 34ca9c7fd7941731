"""Steps in which disks are lost, fill up or change bytes.

Each ends its outside cause, and leaves the rest to the printed remedies.
"""

import re
import shutil
import time
from pathlib import Path
from typing import Any

from certified import records_of
from harness.faults import full_disk
from harness.scene import flip_bits
from layouts import create_sentries
from nodes import Layout, Network, Node, command, succeed
from operating import forget_accepted, heal_all
from promises import Promise, expect
from remedies import Operator
from restoring import Source, check_past, go_on, take_over
from sending import send_a_burst
from world import LAST_VALID, World, step


def carry_on(world: World) -> None:
    """Users go on during a fault."""
    send_a_burst(world, takes_snapshot=world.random.random() < 0.3)
    for _ in range(world.random.choice((1, 4))):
        world.tick() if world.has_quorum() else time.sleep(0.5)


def recover(operator: Operator, replayable: int, known: int = 0) -> None:
    """A restore must keep the blocks up to `replayable`, and say so if it loses any up to `known`."""
    world, old = operator.world, list(operator.world.net.nodes)
    commands = operator.follow_remedies()
    for node in old:
        world.logs.read_again(node.folder)
    if commands:
        report = restore_as_advised(world, commands)
        last = report["continues"]["height"]
        expect(last >= replayable, Promise.ONCE, f"it continues block {last}, but could replay {replayable}")
        expect(last >= known or not report["complete"], Promise.UNDONE, f"it loses block {known} without a word")
    heal_all(world)
    evidence = [file for node in old for file in node.folder.glob("evidence/*")]
    expect(not evidence, Promise.REMEDY, f"a validator has signed twice: {evidence}")
    for aside in [folder for node in old for folder in node.folder.glob("*.damaged-*")]:
        shutil.rmtree(aside)


def restore_as_advised(world: World, commands: dict[Node, str]) -> Any:
    program, old, reports = world.program, world.net, {}
    world.close_libraries()
    for node in old.nodes:
        old.end(node, "stop")
    if backup := world.kept.get("backup"):
        backup.kill()
    world.chain.advance()
    for node, line in list(commands.items())[: 1 if old.is_testnet else None]:
        world.note(f"  {line:.300}".replace(f"{program.folder}/", ""))
        others = (str(one.folder) for one in old.nodes if one is not node and not one.is_in_testnet)
        words = re.sub(r"\$SOURCES|\$\{SOURCES:\?}", " ".join(others), line.split(" && ")[-1]).split()[1:]
        ports = ["--base-port", program.reserve_ports()] if old.is_testnet else []
        folder = Path(words[words.index("--dir") + 1])
        # A lost disk can hide a final block. The error names the option, and the model checks what is kept.
        refusal = command(program, *words, "--dry-run")[1].get("error", {})
        words += ["--allow-incomplete"] * (refusal.get("code") == "incomplete")
        reports[folder] = report = succeed(program, *words, *ports, promise=Promise.REMEDY)
    expect(len({one["chain_id"] for one in reports.values()}) == 1, Promise.REMEDY, "the chain ids differ")
    if old.is_testnet:
        net = Network.of_testnet(program, folder, old.layout)
    else:
        nodes = [Node(folder, False, tokens=node.tokens) for folder, node in zip(reports, commands, strict=True)]
        if old.layout is Layout.SENTRIES:
            sentries = [old.neighbours(node)[0] for node in commands]
            nodes += create_sentries(world, nodes, [(sentry.port, sentry.secret) for sentry in sentries])
        net = Network(program, world.new_folder("members"), nodes, old.layout)
    last, undone = report["continues"]["height"], report.get("undone") or {"blocks": 0}
    take_over(world, net, last, last + undone["blocks"])
    check_past(world, Source([], LAST_VALID, last, last), report)
    go_on(world)
    return report


def wipe(operator: Operator, node: Node) -> None:
    world = operator.world
    world.note(f"{node.name} loses its disk")
    world.net.end(node, "kill")
    world.chain.advance()
    operator.record_votes(node)
    operator.saved_keys[node] = Path(shutil.copy(node.folder / "key", world.new_folder("saved-key")))
    # Without its settings, a testnet's node would move to other ports.
    kept = {name: (node.folder / name).read_bytes() for name in ("key", "tintype.toml") if node.is_in_testnet}
    with world.logs.lock:
        shutil.rmtree(node.folder)
        world.logs.read_again(node.folder)
    for name, content in kept.items():
        node.folder.mkdir(exist_ok=True)
        (node.folder / name).touch(0o600)
        (node.folder / name).write_bytes(content)
    node.tokens = {}
    forget_accepted(node, world.orders.all)


@step(0.8, lambda world: world.is_calm() and len(world.net.nodes) > 1)
def lose_disks(world: World) -> None:
    """One node or two lose all but their keys. Another may die before they are back."""
    world.settle()
    random, operator = world.random, Operator(world)
    survivor, *others = random.sample(world.net.nodes, len(world.net.nodes))
    for node in others[: random.choice((1, 2))]:
        wipe(operator, node)
        if random.random() < 0.6:
            carry_on(world)
    if random.random() < 0.3:
        world.note(f"kill {survivor.name}")
        world.net.end(survivor, "kill")
    recover(operator, max(world.logs.heads.get(node.folder, 0) for node in world.net.nodes))


@step(0.8, World.is_calm)
def change_a_byte(world: World) -> None:
    """In a block, or in the write-ahead log."""
    world.settle()
    random, operator, node = world.random, Operator(world), world.random.choice(world.net.nodes)
    snapshot = (node.get("status")["snapshot"] or {"height": 0})["height"]
    world.net.end(node, random.choice(("kill", "stop")))
    world.chain.advance()
    is_block, head = random.random() < 0.7, world.logs.heads.get(node.folder, 0)
    files = sorted(node.folder.glob("ledger/*.log" if is_block else "wal/promises"))
    records = [(file, height, place) for file in files for height, place, _ in records_of(file)]
    if not records:
        return recover(operator, head)
    file, height, place = random.choice(records)
    world.note(f"a byte of height {height} changes in {file.relative_to(node.folder.parent)}")
    if not is_block:
        operator.record_votes(node)
    flip_bits(file, random.choice(place), 1 << random.randrange(8))
    if not is_block:
        return recover(operator, head)
    others = [one for one in world.net.nodes if one is not node]
    is_elsewhere = any(world.logs.heads.get(one.folder, 0) >= head for one in others)
    operator.may_restore = not is_elsewhere and height > snapshot
    node.was_repaired = True
    world.net.start(node)
    # A node notices damage in a finished segment only when somebody reads it.
    node.get(f"blocks/{height}")
    return recover(operator, height - 1, head)


@step(0.5, World.is_calm)
def damage_running_node(world: World) -> None:
    """A byte of a block changes, and somebody reads it. The node's state is intact, so nothing may be lost."""
    world.settle()
    random, node = world.random, world.random.choice(world.net.nodes)
    world.net.pause(node)
    world.chain.advance()
    files = sorted(node.folder.glob("ledger/*.log"))
    # Its last block may not be durable yet, and then counts as torn by a crash.
    records = [(file, height, place) for file in files for height, place, _ in records_of(file)][:-1]
    for file, height, place in random.sample(records[-random.choice((5, 100)) :], min(1, len(records))):
        world.note(f"a byte of height {height} changes in {file.relative_to(node.folder.parent)}, while it runs")
        flip_bits(file, random.choice(place), 1 << random.randrange(8))
        world.net.resume(node)
        expect(not node.get(f"blocks/{height}"), Promise.READ, f"{node.name} serves the damaged block {height}")
        node.was_repaired = True
    recover(Operator(world), world.chain.height)


@step(0.4, World.is_calm)
def lose_chunks(world: World) -> None:
    """A running node loses all files of its chunks. Its next start must still find a snapshot."""
    world.settle()
    node = world.random.choice(world.net.nodes)
    before = node.get("status")["snapshot"]
    if not before:
        return
    world.note(f"{node.name} loses its chunks, and then stops")
    world.net.pause(node)
    for file in node.folder.glob("snapshots/chunks/" + "?" * 64):
        file.unlink()
    world.net.resume(node)
    world.net.end(node, "stop")
    recover(Operator(world), world.chain.height)
    after = node.get("status")["snapshot"]
    expect(after and after["height"] >= before["height"], Promise.REMEDY, f"{node.name} has lost its snapshot")


@step(0.8, World.is_calm)
def fill_disk(world: World) -> None:
    world.settle()
    node, after = world.random.choice(world.net.nodes), world.random.choice((0, 2, 7, 30))
    world.note(f"the disk of {node.name} is full after {after} writes")
    with full_disk(world.program.env, node.folder, after):
        send_a_burst(world, takes_snapshot=True)
        node.state = "failing"
        carry_on(world)
    # A node that has failed takes a moment to end.
    time.sleep(1)
    recover(Operator(world), world.chain.height)
