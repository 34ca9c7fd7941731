"""A verdict needs evidence, also behind relays and for nodes of another chain."""

import re

from harness.program import eventually, text_of
from harness.scene import Network, Scene, hurry

VALIDATORS = ("a", "b", "c", "d")
INTERVAL = 20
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
        (program.folder / "desk").mkdir()
        program.write("desk/genesis.json", program.read(net.genesis))
        program(f"remote add edge {program.url('edge')} --dir desk")
        eventually("all validators agree", lambda: program.run("verify roots --strict --dir desk")[0] == 0)

        program(f"verify roots --strict --height {snapshot} --dir desk")

        net.kill("d")
        program.reach("edge", net.take_snapshot("a") + 1)
        self.assert_fails("verify roots --strict --dir desk", 4, "not_compared")
        program.reach("edge", net.height("hub") + 2 * INTERVAL + 5)
        self.assertIsNone(program.status("edge")["absent_validators"], "no report must help")
        for command in ("verify roots", "status"):
            [dead] = (one for one in program(f"{command} --dir desk")["others"] if one["name"] == "d")
            self.assert_has(dead["verdict"], result="unknown", reason="absent")
            self.assertIn("has not attested the snapshot", dead["verdict"]["why"])
        self.assertRegex(text_of(program, "verify roots --dir desk"), r"^the state.* not checked\n")
        self.assert_fails("verify roots --strict --dir desk", 4, "not_compared")
        net.start("d")
        eventually("d agrees again", lambda: program.run("verify roots --strict --dir desk")[0] == 0)


class AnotherChain(Scene):
    def test_nodes_must_run_the_chain_of_a_chosen_folder(self):
        program = self.program
        self.network({"a": 1, "b": 1})
        program.start_testnet("--validators 1")
        program("testnet down")
        program.reach("a", 1)
        program.reach("b", 1)
        nodes = f"--node {program.url('a')},{program.url('b')}"
        self.assert_fails(f"verify roots {nodes} --dir testnet", 5, "other_chain")
        for command in ("status", "status --ready"):
            self.assert_fails(f"{command} {nodes} --dir testnet", 4, "other_chain")

        for command in ("verify roots", "status --wait 60"):
            first_line = text_of(program, f"{command} {nodes}").splitlines()[0]
            self.assertEqual(first_line, "all nodes agree; no certificate was checked")
        self.assert_fails(f"verify roots --strict {nodes}", 4, "not_compared")
        program(f"verify roots --strict {nodes} --dir a")
