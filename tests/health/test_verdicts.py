"""A verdict needs evidence, also behind relays and for nodes of another chain."""

import re
import shutil
from functools import partial

from harness.program import eventually, stop, text_of
from harness.scene import Backup, Network, Scene, hurry

VALIDATORS = ("a", "b", "c", "d")
INTERVAL = 10
API_NODES = tuple(f"api{number}" for number in range(6))


class BehindRelays(Scene):
    """The validators and the API nodes have one peer, `hub`. `edge` has only the first API node."""

    def start_nodes(self):
        program, first = self.program, self.program.reserve_ports()
        net = Network(program, dict.fromkeys(VALIDATORS, 1), snapshot_interval=INTERVAL)
        self.addCleanup(lambda: net.kill(*net.running))
        ports = {node: first + 2 * index for index, node in enumerate(("hub", "edge", *API_NODES))}
        for node, port in ports.items():
            peer = {"hub": "", "edge": f"--peer 127.0.0.1:{ports['api0']}"}.get(node, f"--peer 127.0.0.1:{first}")
            addresses = f"--listen /ip4/127.0.0.1/tcp/{port} --http 127.0.0.1:{port + 1} {peer}"
            program(f"init --dir {node} --no-discovery --genesis {net.genesis} {addresses}")
            hurry(program, node)
        for node in VALIDATORS:
            file = program.folder / node / "tintype.toml"
            peers = f'peers = ["/ip4/127.0.0.1/tcp/{first}"]\ndiscovery = false'
            file.write_text(re.sub(r"(?ms)^peers = \[.*?\]", peers, file.read_text()))
        net.start(*ports, *VALIDATORS)
        return net

    def test_each_node_gets_each_attestation_and_a_missing_one_makes_a_validator_unknown(self):
        program, net = self.program, self.start_nodes()
        everybody = (*VALIDATORS, *API_NODES, "edge")
        eventually("the hub has all its peers", lambda: program.status("hub")["peers"] == 10)
        for node in everybody:
            program.reach(node, 10)
        snapshot = (net.height("hub") // INTERVAL + 1) * INTERVAL

        def attested(node):
            return [one["height"] for one in net.get(node, f"attestations?height={snapshot}")["attestations"]]

        for node in everybody:
            eventually(f"{node} has each attestation", lambda node=node: attested(node) == [snapshot] * 4)
        net.kill(*API_NODES[1:])
        (program.folder / "desk").mkdir()
        program.write("desk/genesis.json", program.read(net.genesis))
        program(f"remote add edge {program.url('edge')} --dir desk")
        eventually("all validators agree", lambda: program.run("verify roots --dir desk")[0] == 0)

        program(f"verify roots --height {snapshot} --dir desk")

        net.kill("d")
        program.reach("edge", net.take_snapshot("a") + 1)
        self.assert_fails("verify roots --dir desk", 4, "unchecked")
        program.reach("edge", net.height("hub") + 2 * INTERVAL + 5)
        self.assertIsNone(program.status("edge")["absent_validators"], "no report must help")
        for command in ("verify roots --no-strict", "status"):
            [dead] = (one for one in program(f"{command} --dir desk")["others"] if one["name"] == "d")
            self.assert_has(dead["verdict"], result="unknown", reason="absent")
            self.assertIn("has not attested the snapshot", dead["verdict"]["why"])
        self.assertRegex(text_of(program, "verify roots --no-strict --dir desk"), r"^the state.* not checked\n")
        self.assert_fails("verify roots --dir desk", 4, "unchecked")
        net.start("d")
        eventually("d agrees again", lambda: program.run("verify roots --dir desk")[0] == 0)


class WipedBehindRelay(Scene):
    def test_only_the_wiped_validator_gets_a_remedy(self):
        program, port = self.program, self.program.reserve_ports()
        net = Network(program, {"a": 3, "b": 1}, idle_ms=1000)
        self.addCleanup(lambda: net.kill(*net.running))
        addresses = f"--listen /ip4/127.0.0.1/tcp/{port} --http 127.0.0.1:{port + 1}"
        program(f"init --dir hub --no-discovery --genesis {net.genesis} {addresses}")
        for node in "ab":
            file = program.folder / node / "tintype.toml"
            peers = f'peers = ["/ip4/127.0.0.1/tcp/{port}"]\ndiscovery = false'
            file.write_text(re.sub(r"(?ms)^peers = \[.*?\]", peers, file.read_text()))
        net.start("hub", "a", "b")
        program.reach("b", 2)
        net.kill("b")
        shutil.rmtree(program.folder / "b/wal")
        net.start("b")
        eventually("both report it", lambda: all(program.status(node)["problems"] for node in "ab"))
        eventually("b follows the chain", lambda: program.status("b")["ready"])
        status = program(f"status {program.url('a')} {program.url('b')} --dir a", 1)
        self.assertEqual([(one["node"], one["kind"]) for one in status["remedies"]], [("b", "vote_from")])
        self.assertEqual([one["kind"] for one in status["nodes"][1]["problem_details"]], ["not_voting"])


class AnotherChain(Scene):
    def test_nodes_must_run_the_chain_of_a_chosen_folder(self):
        program = self.program
        self.network({"a": 1, "b": 1}, idle_ms=1000)
        program.start_testnet("--validators 1")
        program("testnet down")
        program.reach("a", 1)
        program.reach("b", 1)
        nodes = f"--node {program.url('a')},{program.url('b')}"
        self.assert_fails(f"verify roots {nodes} --dir testnet", 5, "other_chain")
        for command in ("status", "status --ready"):
            self.assert_fails(f"{command} {nodes} --dir testnet", 4, "other_chain")

        for command in ("verify roots --no-strict", "status --wait 60"):
            first_line = text_of(program, f"{command} {nodes}").splitlines()[0]
            self.assertEqual(first_line, "all nodes agree; no certificate was checked")
        self.assert_fails(f"verify roots {nodes}", 4, "unchecked")
        program(f"verify roots {nodes} --dir a")
        self.assert_fails("verify ledger a --dir testnet", 4, "other_chain")
        program("verify ledger a")


class MissingEvidence(Scene):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet()

    def follow(self, line, changes=()):
        """Runs the commands in the help of a check that lacks evidence. The check must then pass."""
        error = self.program(line, 4)["error"]
        self.assertEqual(error["code"], "unchecked", error)
        self.assertIn("--no-strict", error["help"])
        self.program(f"{line} --no-strict")
        for command in re.findall(r"`tintype ([^`]+)`", error["help"]):
            self.program(" ".join(dict(changes).get(word, word) for word in command.split()))
        eventually(f"`{line}` passes", lambda: self.program(line))

    def test_stopped_and_paused_validators_are_unchecked(self):
        program = self.program
        for line, verbs in (("verify roots", ("stop", "stop")), ("verify roots --node node0", ("pause", "stop"))):
            eventually(f"`{line}` passes", partial(program, line))
            for verb, node in zip(verbs, ("node2", "node3"), strict=True):
                program(f"testnet {verb} {node}")
            self.follow(line)

    def test_a_named_node_must_have_the_block_of_verify_chain(self):
        self.program("testnet stop node3")
        self.addCleanup(self.program, "testnet start node3")
        line = "verify chain --node node0,node3"
        self.assert_fails(line, 4, "unchecked")
        self.program(f"{line} --no-strict")

    def test_a_restarted_node_has_no_attestations_before_a_snapshot(self):
        program = self.program
        program("testnet add late")
        program(f"remote add late {program.url('testnet/late')} --dir desk")
        # As if the remote had not answered `remote add`.
        (program.folder / "desk/genesis.json").unlink()
        program("keys import auditor testnet/keys/alice --dir desk")
        line = "verify roots --dir desk"
        # Gossip still carries an attestation for some seconds.
        eventually("it has missed them", lambda: program("testnet restart late") and program(line, 4))
        self.follow(line, {"NAME": "auditor"})

    def test_a_ledger_without_blocks_is_not_verified(self):
        self.program("init --dir empty --genesis testnet/genesis.json")
        self.assert_has(self.program("verify ledger empty", 4), ok=False)
        self.assert_fails("verify ledger empty", 4, "unchecked")
        self.assert_has(self.program("verify ledger empty --no-strict"), ok=True, blocks=0)

    def test_an_archive_and_a_backup_need_the_genesis_of_their_chain(self):
        program = self.program
        height = program("snapshot take")["height"]
        eventually("it has a picture", lambda: program(f"snapshot export {height} state.tintype"))
        backup = program.spawn("backup backups")
        eventually("the backup has a snapshot", lambda: program("backup verify backups"))
        stop(backup)
        for line in ("picture check state.tintype --dir nowhere", "backup verify backups --dir nowhere"):
            self.assert_fails(line, 4, "unchecked")
            self.assert_has(program(f"{line} --no-strict"), trusted=False)
            self.assert_has(program(f"{line} --genesis testnet/genesis.json"), ok=True, trusted=True)


class WithoutHeaders(Scene):
    def test_a_node_that_cannot_trace_its_validators_to_the_genesis_is_unchecked(self):
        program = self.program
        program.start_testnet("--validators 1")
        program("testnet add second --validator --sync blocks")
        program("testnet remove node0")
        program("tx transfer alice bob 1")
        block = program(f"query block {program('snapshot take')['height']}")
        trust = "--trust {height}:{hash}".format(**block)
        program(f"testnet add late --sync snapshot --no-backfill {trust}")
        program.reach("testnet/late", program("tx transfer alice bob 1")["height"])
        program("verify ledger late")
        program("testnet stop late")
        shutil.rmtree(program.folder / "testnet/late/validators/headers")
        self.assert_fails("verify ledger late", 4, "unchecked")
        program("testnet start late")
        eventually("it has caught up", lambda: program("status --ready --dir testnet/late"))
        self.assert_fails("doctor --dir testnet/late", 4, "unchecked")
        program("doctor --dir testnet/late --no-strict")
        program(f"verify roots --dir testnet/late {trust}")


class OlderSnapshots(Scene):
    def back_up(self, place, snapshots):
        """Stores so many new snapshots. Returns the height of the last."""
        backup = Backup(self.program, place)
        for _ in range(snapshots):
            height = self.program("snapshot take")["height"]
            backup.reach("snapshot", height)
            backup.reach("blocks", height)
        backup.kill()
        return height

    def test_a_backup_with_a_snapshot_of_another_branch_fails(self):
        program = self.program
        program.start_testnet("--validators 1")
        self.back_up("backups", 1)
        program("testnet save early")
        program("tx transfer alice bob 1")
        undone = self.back_up("undone", 1)
        program("testnet load early")
        eventually("the chain is ahead", lambda: program("tx transfer alice bob 2")["height"] > undone)
        self.back_up("backups", 1)
        program("backup verify backups")
        source, target = program.folder / "undone", program.folder / "backups"
        shutil.copytree(source, target, ignore=shutil.ignore_patterns("blocks", "start", "older"), dirs_exist_ok=True)
        self.assertIn("do not continue", program("backup verify backups", 4)["error"]["message"])
