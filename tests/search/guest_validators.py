"""Steps in which a further validator votes for a while: with a signer, or with the last release."""

import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from harness.faults import Device, cut_off
from harness.program import stop
from nodes import Layout, Node, addresses, succeed, wait
from operating import heal_all, outside_node
from promises import Promise, expect
from remedies import Operator
from sending import admit, govern, send_a_burst
from world import World, step

from tintype import SecretKey

LAST_RELEASE_PROTOCOL = 11


class Signer:
    """`tintype signer` with a device, and with its options in the environment like the service's."""

    def __init__(self, world: World, nodes: list[Node]) -> None:
        folder, seed = world.new_folder("signer"), world.random.randbytes(32)
        self.device, self.key_file = Device(folder, seed), folder / "copy"
        for file, text in ((folder / "key", self.device.uri), (self.key_file, seed.hex())):
            file.touch(0o600)
            file.write_text(text)
        shutil.copy(world.net.genesis_file, folder)
        address, key = f"127.0.0.1:{world.program.reserve_ports()}", SecretKey.load(self.key_file)
        allowed = ",".join(node.key.public_key for node in nodes)
        options = {"TINTYPE_DIR": str(folder), "TINTYPE_SIGNER_LISTEN": address, "TINTYPE_SIGNER_ALLOW": allowed}
        self.program = replace(world.program, folder=folder, env=world.program.env | self.device.env | options)
        self.process: subprocess.Popen[str] = self.program.spawn("signer", "node.log")
        for node in nodes:
            with (node.folder / "tintype.toml").open("a") as settings:
                settings.write(f'\n[signer]\naddress = "{address}"\npublic_key = "{key.public_key}"\n')

    def run(self, line: str) -> None:
        stop(self.process)
        self.process = self.program.spawn(line, "node.log")


@contextmanager
def as_validator(world: World, key_file: Path, nodes: list[Node]) -> Iterator[None]:
    """The nodes have been started, and are ended afterwards."""
    key = SecretKey.load(key_file)
    for node in nodes if world.chain.state.access.is_private else ():
        admit(world, node)
    wait(Promise.LIVE, "the guests follow the chain", lambda: all(node.ready_height() for node in nodes))
    # The command cannot see that a node behind a relay runs.
    govern(world, "validator", "add", key.public_key_bech32, *["--force"] * (world.net.layout is not Layout.MESH))
    yield
    heal_all(world)
    if not world.has_quorum():
        words = ("validator", "remove", key.public_key_bech32, "--key", key_file, "--dir", world.net.desk)
        succeed(world.program, "tx", *words)
    govern(world, "validator", "remove", key.public_key_bech32)
    expect(key.public_key not in world.chain.state.access.members, Promise.CLOSED, "a removed validator is a member")
    for node in nodes:
        world.net.end(node, "kill")


def has_room(world: World) -> bool:
    """Before protocol 8, a new validator has no account to approve its own removal with."""
    return world.is_calm() and world.chain.state.protocol >= 8


@step(0.5, has_room)
def fail_signer(world: World) -> None:
    """The device, the signer or its active node fails. Mostly, the chain cannot do without them."""
    random, net = world.random, world.net
    nodes = [outside_node(world, world.new_folder("signed")) for _ in range(2)]
    signer, fault = Signer(world, nodes), random.choice(("away", "refusing", "killed", "cut off", "lost"))
    world.note(f"a validator with a signer and a spare joins, and then is {fault}")
    for node in nodes:
        net.start(node)
    operator = Operator(world, list(nodes), signer.run)
    with as_validator(world, signer.key_file, nodes):
        active = wait(Promise.LIVE, "a node is active", lambda: next(filter(is_active, nodes), None))
        if world.has_quorum() and random.random() < 0.7:
            net.pause(random.choice(world.running()))
        if fault == "killed":
            signer.process.kill()
        elif fault == "lost":
            net.end(active, "kill")
            operator.guests.remove(active)
        causes = {"away": signer.device.away(), "refusing": signer.device.refusing()}
        with causes.get(fault) or cut_off(world.program.env, [active.folder] * (fault == "cut off")):
            send_a_burst(world, takes_snapshot=True)
            time.sleep(random.choice((1, 5)))
        wait(Promise.REMEDY, "one of its nodes votes", lambda: operator.follow_remedies() or any(map(is_active, nodes)))
        expect(fault in ("killed", "lost") or signer.process.poll() is None, Promise.REMEDY, "the signer has ended")
    stop(signer.process)
    expect(not signer.device.logins()[1], Promise.REMEDY, "the signer has spent an attempt on a wrong PIN")


def is_active(node: Node) -> bool:
    return bool((node.get("status") or {}).get("voting"))


@step(0.8, lambda world: world.old and has_room(world) and world.chain.state.protocol <= LAST_RELEASE_PROTOCOL)
def vote_with_last_release(world: World) -> None:
    """Its node is then killed, and the printed remedy starts the new program in its folder."""
    assert world.old
    old, folder, net = replace(world.program, binary=world.old), world.new_folder("old"), world.net
    world.note(f"{folder.name} runs the last release")
    options = addresses(old.reserve_ports(), [node.port for node in net.gateways()])
    succeed(old, "init", "--genesis", net.genesis_file, *options, "--dir", folder)
    node = Node(folder, False)
    expect(not node.launch(old), Promise.LIVE, "the last release does not start")
    with as_validator(world, folder / "key", [node]):
        send_a_burst(world, takes_snapshot=True)
        world.settle()
        wait(Promise.LIVE, f"{node.name} keeps up", lambda: node.ready_height() >= world.chain.height)
        send_a_burst(world, takes_snapshot=False)
        net.end(node, "kill")
        Operator(world, [node]).follow_remedies()
