"""Upgrades the nodes of the last release under load, on open and private chains, and checks that nothing is lost."""

import argparse
import shutil
import subprocess
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Any

from harness.program import LAST_RELEASE, Program, binary, build, eventually, sandbox, stop
from load import Load

from tintype import SecretKey

VALIDATORS = ("paris", "rome", "oslo", "bern")
# `RELAY` is given the validators' addresses, and `OUTPOST` only that of `RELAY`.
FOLLOWERS = RELAY, OUTPOST = "lyon", "nice"
SENTRIES = tuple(f"{name}-sentry" for name in VALIDATORS)
# The peers that each node is given. A node that joins later is given the validators.
OPEN_LAYOUT = {**dict.fromkeys((*VALIDATORS, RELAY), VALIDATORS), OUTPOST: (RELAY,)}
SENTRY_LAYOUT = {
    **{name: (f"{name}-sentry",) for name in VALIDATORS},
    **{f"{name}-sentry": (name, *SENTRIES) for name in VALIDATORS},
}
# An old follower relays between new nodes for a while, and the new one then has an old validator.
UPGRADE_ORDER = ("paris", OUTPOST, "rome", "oslo", RELAY, "bern")
# Commands in the sandbox's folder ask all nodes that are directly in it.
STRANGER, VISITOR = "outside/quito", "outside/accra"


def step(text: str) -> None:
    print(f"  {text}", flush=True)


class Network:
    """Nodes as on separate hosts: each has a folder with one key, and its own binary."""

    def __init__(self, new: Program, old_binary: Path, has_sentries: bool, is_private: bool) -> None:
        self.new, self.old = new, replace(new, binary=old_binary)
        self.first_port = new.reserve_ports()
        self.processes: dict[str, subprocess.Popen[str]] = {}
        self.layout = SENTRY_LAYOUT if has_sentries else OPEN_LAYOUT
        self.names = list(self.layout)
        # These nodes have discovery off.
        self.hidden = self.names if has_sentries else [OUTPOST]
        old = self.old
        step(f"start four validators and {len(self.names) - len(VALIDATORS)} followers with the old binary")
        for index, name in enumerate(self.names):
            self.init(old, name, index)
        payee, *clients = (old(f"keys add client{index} --dir clients") for index in range(1 + len(self.names)))
        options = [f"--account {one['name']}={one['address_text']}=100000000" for one in clients]
        if is_private:
            options += ["--private", *(f"--member {self.key(name).public_key_bech32}" for name in FOLLOWERS)]
        else:
            options.append("--open")
        old(f"genesis {' '.join(VALIDATORS)} {' '.join(options)} --snapshot-interval 50")
        token = new(f"token add clients --scope send --dir . {' '.join(f'--node {name}' for name in self.names)}")
        for name in self.names[len(VALIDATORS) :]:
            old.write(f"{name}/genesis.json", old.read("genesis.json"))
        for name in self.hidden:
            old.configure(name, "[p2p]", "[p2p]\ndiscovery = false")
        for name in self.names:
            self.processes[name] = old.start_node(name)
        for name in self.names:
            self.wait_until_working(name)
        keys = [SecretKey.load(new.folder / "clients/keys" / client["name"]) for client in clients]
        self.load = Load(keys, [old.url(name) for name in self.names], payee["address"], token["token"])
        new.cleanup.callback(self.load.abort)
        self.load.advance()
        self.first_height = self.height()

    def init(self, program: Program, name: str, index: int) -> None:
        port = self.first_port + 2 * index
        known = self.layout.get(name, VALIDATORS)
        others = (self.first_port + 2 * self.names.index(other) for other in known if other != name)
        peers = " ".join(f"--peer /ip4/127.0.0.1/tcp/{other}" for other in others)
        program(f"init --dir {name} --listen /ip4/127.0.0.1/tcp/{port} --http 127.0.0.1:{port + 1} {peers}")

    def height(self) -> int:
        return max(int(self.new.status(name)["height"]) for name in self.processes)

    def wait_until_working(self, name: str) -> None:
        self.new.reach(name, self.height() + 1)
        eventually(f"{name} is ready", lambda: self.new.status(name)["ready"])
        if name in VALIDATORS:
            eventually(f"{name} votes", lambda: self.new.status(name)["voting"])
        if name in self.hidden and name not in SENTRIES:
            assert self.new.status(name)["peers"] == 1, f"{name} has other peers than {self.layout[name]}"

    def age_of(self, program: Program) -> str:
        return "new" if program.binary == self.new.binary else "old"

    def restart(self, name: str, program: Program) -> None:
        """The chain must go on meanwhile, which without a validator needs the votes of all three others."""
        step(f"restart {name} with the {self.age_of(program)} binary")
        stop(self.processes.pop(name))
        self.load.advance()
        self.processes[name] = program.start_node(name)
        self.wait_until_working(name)
        if name in SENTRIES:
            self.wait_until_working(name.removesuffix("-sentry"))
        self.load.advance()

    def check_commands(self, relayed: str) -> None:
        """The node `relayed` lacks links to validators, so their attestations must be relayed to it."""
        step(f"run `status` and `verify roots`, also through {relayed} alone")
        new = self.new
        assert len(new("status --dir . --wait 60")["nodes"]) == len(self.processes)
        roots = new("verify roots --dir .")
        assert [node["root"] for node in roots["nodes"]] == [roots["root"]] * len(self.processes), roots
        new(f"snapshot take --dir {relayed}")
        roots = new(f"verify roots --dir {relayed}")
        evidence = {node["name"]: node["verdict"]["evidence"] for node in roots["others"]}
        assert evidence == dict.fromkeys(VALIDATORS, "attestation"), roots

    def join(self, name: str, program: Program | None = None) -> None:
        new, program, height = self.new, program or self.new, self.height()
        step(f"join {name} from a snapshot, with the {self.age_of(program)} binary")
        eventually(
            "all validators have a new snapshot",
            lambda: all((new.status(node)["snapshot"] or {"height": 0})["height"] >= height for node in VALIDATORS),
        )
        self.init(program, name, len(self.processes))
        new.write(f"{name}/genesis.json", new.read("genesis.json"))
        new.configure(name, 'mode = "auto"', 'mode = "snapshot"')
        self.processes[name] = program.start_node(name)
        new.reach(name, self.height() + 1)
        origin = new.status(name)["origin"]
        assert origin["from"] != "genesis" and origin["height"] >= height, origin

    def key(self, name: str) -> SecretKey:
        return SecretKey.load(self.new.folder / name / "key")

    def change_network(self, change: str) -> list[Any]:
        step(f"approve `{change:.30}` on three validators")
        answers = []
        for name in VALIDATORS[:3]:
            answers.append(self.new(f"tx {change} --dir {name}"))
            self.load.advance()
        return answers

    def add_members(self, *names: str) -> None:
        for name in names:
            self.change_network(f"member add {self.key(name).public_key_bech32}")

    def close(self, cut_off: str) -> int:
        """Each approval must name this node. Returns the height of the last one."""
        answers = self.change_network("network private")
        for answer in answers:
            assert answer["cut_off"] == [self.key(cut_off).public_key] and not answer["too_old"], answer
        assert self.new(f"query members --dir paris --min-height {answers[-1]['height']}")["private"]
        return int(answers[-1]["height"])

    def assert_shut_out(self, name: str, last_height: int) -> None:
        step(f"{name} gets no block after {last_height}")
        advice, peers = f"tintype tx member add {self.key(name).public_key_bech32}", "status --peers --dir ."
        eventually(f"{name} says why", lambda: any(advice in one for one in self.new.status(name)["problems"]))
        self.load.advance()
        assert self.new.status(name)["height"] <= last_height < self.height(), self.new.status(name)
        connected = {peer["public_key"] for node in self.new(peers)["nodes"] for peer in node["peers"]}
        assert connected == {self.key(member).public_key for member in self.processes}, connected

    def start_backup(self, program: Program, place: str, options: str) -> subprocess.Popen[str]:
        step(f"run the backup {place} with the {self.age_of(program)} binary")
        words = [str(program.binary), "backup", f"backups/{place}", "--every=50", *options.split()]
        with (program.folder / "backups.log").open("a") as log:
            process = subprocess.Popen(words, cwd=program.folder, env=program.env, stdout=log, stderr=log, text=True)
        program.cleanup.callback(stop, process)
        self.await_backup(place)
        return process

    def await_backup(self, place: str) -> None:
        """Waits until it has every block from the first to the present one."""
        line, height = (f"backup verify backups/{place} --genesis genesis.json", self.height())

        def is_whole() -> bool:
            backup = self.new(line)
            return bool(backup["blocks_from"] == 1 and backup["to"] >= height)

        eventually(f"the backup {place} has the blocks up to {height}", is_whole)

    def verify(self) -> None:
        step("verify the roots, the ledgers, and everything that was acknowledged")
        new, load = self.new, self.load
        load.finish()
        last = self.height()
        for name in self.processes:
            new.reach(name, last)
        roots = new(f"verify roots --dir . --height {last}")
        assert [node["root"] for node in roots["nodes"]] == [roots["root"]] * len(self.processes), roots
        new("verify chain --dir .")
        blocks = [new.get("paris", f"v1/blocks/{height}") for height in range(1, last + 1)]
        load.assert_in_blocks(blocks)
        for name in self.processes:
            load.assert_in_state(new, name)
            ledger = new(f"verify ledger {name} --dir .")
            assert ledger["ok"] and ledger["to"] >= last, ledger
            assert name not in VALIDATORS or ledger["executed_from"] == 1, ledger
        new.assert_no_damage()
        gap_ms, height = max((b["time"] - a["time"], b["height"]) for a, b in pairwise(blocks[self.first_height :]))
        step(f"{len(load.accepted)} transactions acknowledged in {last} blocks, none lost")
        step(f"longest gap between blocks: {gap_ms / 1000:.2f} s, before block {height} (aim: under 2 s)")


def one_by_one(network: Network) -> None:
    """Replace the nodes one by one, take two back, join nodes of both binaries, and close the mixed network"""
    # Only old nodes serve this snapshot.
    network.join("lima")
    for name in UPGRADE_ORDER:
        network.restart(name, network.new)
        if name == "rome":
            # The new follower depends on an old relay, with two validators of each binary.
            network.check_commands(OUTPOST)
    # An old follower now depends on a new one.
    network.restart(OUTPOST, network.old)
    refused = network.new(f"tx upgrade {network.new.newest_protocol()} --dir paris", 3)
    assert refused["error"]["code"] == "nothing_to_change", refused
    # Only new nodes serve this one.
    network.join(VISITOR, network.old)
    stop(network.processes.pop(VISITOR))
    network.restart("rome", network.old)
    # While bern is down, the old binary must vote from a folder that the new one has written.
    network.restart("bern", network.new)
    network.check_commands(OUTPOST)
    close_network(network)


def behind_sentries(network: Network) -> None:
    """Replace each sentry and then each validator, take one of each back, and check the roots through one sentry"""
    for name in (*SENTRIES, *VALIDATORS):
        network.restart(name, network.new)
    network.restart("oslo-sentry", network.old)
    network.restart("rome", network.old)
    # While bern is cut off, the old validator must vote, and the old sentry must relay a new one's votes.
    network.restart("bern-sentry", network.new)
    network.check_commands("paris-sentry")
    for name in ("oslo-sentry", "rome"):
        network.restart(name, network.new)
    network.check_commands("paris-sentry")


def private_with_backups(network: Network) -> None:
    """Replace the nodes of a private chain one by one, while one backup runs in a node's folder and one outside"""
    new, old = network.new, network.old
    outside = f"--node {new.url('oslo')} --genesis genesis.json --dir nowhere"
    in_folder = network.start_backup(old, "inside", f"--dir {RELAY}")
    env = new.env | {"TINTYPE_TOKEN": old("token add backup --scope read --dir oslo")["token"]}
    with_token = network.start_backup(replace(old, env=env), "outside", outside)
    for name in UPGRADE_ORDER:
        network.restart(name, new)
    network.await_backup("inside")
    network.await_backup("outside")
    stop(in_folder)
    network.start_backup(new, "inside", f"--dir {RELAY}")
    network.restart("rome", old)
    # While bern is down, the old binary must vote from a folder that the new one has written.
    network.restart("bern", new)
    network.restart("rome", new)
    stop(with_token)
    refused = new(f"backup backups/outside {outside}", 3)["error"]
    assert refused["code"] == "unauthorized" and "token add" in refused["help"], refused
    network.start_backup(replace(new, env=env), "outside", outside)
    network.await_backup("inside")


def close_network(network: Network) -> None:
    """`lima` and the followers become members. Another node that has followed the chain does not."""
    network.join(STRANGER)
    stranger = network.processes.pop(STRANGER)
    network.add_members("lima", *FOLLOWERS)
    visible = len(network.processes) - len(network.hidden)
    eventually("all nodes that it can find are its peers", lambda: network.new.status(STRANGER)["peers"] == visible)
    closed = network.close(cut_off=STRANGER)
    # Its connections end a moment after that block, and blocks can pass until then.
    eventually("its connections end", lambda: network.new.status(STRANGER)["peers"] == 0)
    last_height = network.height()
    step(f"closed at {closed}, and {STRANGER} has block {network.new.status(STRANGER)['height']}")
    network.assert_shut_out(STRANGER, last_height)
    # The genesis still says that the chain is open.
    network.restart("rome", network.new)
    network.assert_shut_out(STRANGER, last_height)
    stop(stranger)
    step(f"start {STRANGER} again, with only the genesis")
    shutil.rmtree(network.new.folder / STRANGER)
    network.init(network.new, STRANGER, len(network.processes))
    network.new.write(f"{STRANGER}/genesis.json", network.new.read("genesis.json"))
    network.new.start_node(STRANGER)
    network.assert_shut_out(STRANGER, 0)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--release", default=LAST_RELEASE, help="its commit [default: %(default)s]")
    parser.add_argument("--old", type=Path, help="the binary of that release [default: build it from git]")
    drills = {drill.__name__: drill for drill in (one_by_one, behind_sentries, private_with_backups)}
    parser.add_argument("--drill", choices=drills, help="[default: each]")
    args = parser.parse_args()
    new = binary()
    old = args.old.resolve() if args.old else build(args.release)
    for drill in [drills[args.drill]] if args.drill else drills.values():
        print(drill.__doc__, flush=True)
        with sandbox(new) as program:
            network = Network(program, old, drill is behind_sentries, drill is private_with_backups)
            drill(network)
            network.verify()


if __name__ == "__main__":
    main()
