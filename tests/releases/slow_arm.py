"""The aarch64 binary, emulated by qemu-user, computes the same chain as the x86-64 binary.

Emulation checks ARM's instructions, but neither its speed nor its weaker ordering of memory.
"""

import platform
import unittest

from archives import emulated
from harness.program import BURNER, Program, binary, eventually, example, sandbox, stop

X86_VALIDATORS = ("node0", "node1", "node2")
ARM_VALIDATOR = "testnet/node3"
PAYMENTS = 200
# A module whose method `sign` traps if 0.0 / 0.0 has its sign bit set. An x86-64 processor sets that
# bit and ARM does not, so the engine must hide the difference.
DIVIDER = bytes.fromhex(
    "0061736d01000000 010401600000 03020100 0503010001 071102 066d656d6f72790200 047369676e0000"
    "0a170115 00 41002b0300 41002b0300 a3 bd 4200 53 0440 00 0b 0b"
)


class MixedNetwork(unittest.TestCase):
    def setUp(self) -> None:
        self.assertEqual(platform.machine(), "x86_64", "this test needs an x86-64 host")
        self.x86 = self.enterContext(sandbox(binary()))
        self.arm = emulated(self.x86, "aarch64", "neoverse-n1")
        modules = {"counter": example("counter").read_bytes(), "burner": BURNER, "divider": DIVIDER}
        self.first_port = self.x86.reserve_ports()
        self.x86(f"testnet --detach --entries 5000 --base-port {self.first_port}")
        for name, code in modules.items():
            (self.x86.folder / f"{name}.wasm").write_bytes(code)
            self.x86(f"program deploy {name} {name}.wasm")

    def transact(self, client: Program, node: str) -> None:
        """Pays `PAYMENTS` to bob, adds 1 to the counter, and calls the other programs."""
        options = f"--node {node} --timeout 100"
        (client.folder / f"{node}.csv").write_text("to,amount\n" + "bob,1\n" * PAYMENTS)
        client(f"tx pay {node}.csv --from alice --label {node} --again --yes {options}")
        client(f"program call counter add {options}")
        client(f"program call divider sign {options}")
        failure = client(f"program call burner burn {options}", 3)
        self.assertIn("out of fuel", failure["error"]["message"])

    def take_snapshot(self) -> int:
        height = int(self.x86("snapshot take")["height"])
        eventually(
            "node3 has it", lambda: (self.x86.status(ARM_VALIDATOR)["snapshot"] or {}).get("height", 0) >= height
        )
        return height

    def join(self, joiner: Program, name: str, snapshot_height: int) -> None:
        """Syncs a new node from a snapshot, and stops it again."""
        port = joiner.reserve_ports()
        node3 = f"/ip4/127.0.0.1/tcp/{self.first_port + 6}"
        joiner(f"init --dir {name} --listen /ip4/127.0.0.1/tcp/{port} --http 127.0.0.1:{port + 1} --peer {node3}")
        joiner.write(f"{name}/genesis.json", joiner.read("testnet/genesis.json"))
        joiner.configure(name, 'mode = "auto"', 'mode = "snapshot"')
        process = joiner.start_node(name)
        joiner.reach(name, snapshot_height)
        origin = joiner.status(name)["origin"]
        self.assertNotEqual(origin["from"], "genesis")
        self.assertGreaterEqual(origin["height"], snapshot_height)
        stop(process)

    def assert_equal_roots(self, nodes: list[str]) -> None:
        height = self.x86("tx transfer carol dave 1 --timeout 100")["height"]
        for node in nodes:
            self.x86.reach(node, height)
        urls = " ".join(f"--node {self.x86.url(node)}" for node in nodes)
        roots = self.x86(f"verify roots --no-strict --height {height} {urls}")
        self.assertEqual([node["root"] for node in roots["nodes"]], [roots["root"]] * len(nodes))

    def test_an_arm_validator_agrees_with_x86_validators(self) -> None:
        x86 = self.x86
        arm = self.arm
        balance = x86("query account bob")["balance"]
        self.transact(x86, "node0")
        self.join(arm, "arm-joiner", self.take_snapshot())

        # While node2 is down, every block needs the vote of the ARM validator.
        x86("testnet stop node3")
        arm.start_node(ARM_VALIDATOR)
        eventually("the ARM validator is ready", lambda: arm.status(ARM_VALIDATOR)["ready"])
        x86("testnet stop node2")
        self.transact(x86, "node1")
        self.transact(arm, "node3")
        # Bursts reach the code that hashes and verifies many transactions at once.
        x86("bench --seconds 2 --in-flight 256 --rate-max 1000 --node node0")
        x86("testnet start node2")
        snapshot_height = self.take_snapshot()

        # Only the ARM validator is left to serve the snapshot.
        for node in X86_VALIDATORS:
            x86(f"testnet stop {node}")
        self.join(x86, "x86-joiner", snapshot_height)
        for node in X86_VALIDATORS:
            x86(f"testnet start {node}")

        arm.start_node("arm-joiner")
        x86.start_node("x86-joiner")
        self.assert_equal_roots([*(f"testnet/node{index}" for index in range(4)), "arm-joiner", "x86-joiner"])
        self.assertEqual(arm("query account bob --node node3")["balance"], balance + 3 * PAYMENTS)
        self.assertEqual(arm("program query counter count --node node3")["result"], 3)

        # The model `qemu64` has neither AVX nor SHA instructions, so the binary must do without them.
        for verifier, node in ((arm, "node0"), (emulated(x86, "x86_64", "qemu64"), "node3")):
            ledger = verifier(f"verify ledger {node}")
            self.assertTrue(ledger["ok"], ledger)
            self.assertEqual(ledger["executed_from"], 1)
        x86.assert_no_damage()
