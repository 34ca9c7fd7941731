"""`invite` and `join` on one machine: lines that cannot work, and peers that cannot be believed."""

import shutil
import struct
import time
import unittest
import zlib
from dataclasses import replace

from harness.fixtures import set_clock
from harness.hosts import network
from harness.program import binary, eventually, request, sandbox

import tintype


def with_changed_frame(data, old, new):
    """Changes a file of frames, and gives it the right checksums."""
    changed = b""
    while data:
        end = 8 + struct.unpack(">I", data[:4])[0]
        content, data = data[8:end].replace(old, new), data[end:]
        changed += struct.pack(">II", len(content), zlib.crc32(content)) + content
    return changed


class Joining(unittest.TestCase):
    def setUp(self):
        self.program = self.enterContext(sandbox(binary()))
        port = self.program.reserve_ports()
        self.options = f"--dir lima --listen 127.0.0.1:{port} --http 127.0.0.1:{port + 1}"

    def start(self, options=""):
        self.program.start_testnet(f"--validators 1 {options}")
        return self.program("invite")["invitation"]

    def code(self, line, exit_code, program=None):
        return (program or self.program)(f"join {line} {self.options}", exit_code)["error"]["code"]

    def test_a_line_that_cannot_work_says_why_and_a_new_one_goes_on(self):
        program, line = self.program, self.start()
        self.assertEqual(self.code(line[:-1], 2), "invalid_invitation")
        set_clock(later := replace(program, env=dict(program.env)), int(time.time()) + 15 * 86_400)
        self.assertEqual(self.code(line, 3, later), "outdated_invitation")
        self.assertFalse((program.folder / "lima").exists())
        port = int(program.url("testnet/node0").rpartition(":")[2]) - 1
        program("testnet down")
        self.assertEqual(self.code(line, 5), "unreachable")
        program(f"testnet --detach --fresh --validators 1 --base-port {port}")
        self.assertEqual(self.code(line, 3), "outdated_invitation")
        invited = program("invite")
        for _ in range(2):
            joined = program(f"join {invited['invitation']} {self.options}")
            self.assertEqual(joined["chain_id"], invited["chain_id"])
            self.assertEqual(joined["root"], program(f"verify roots --height {joined['height']}")["root"])
        self.assertEqual(self.code(line, 1), "exists")
        self.assertEqual(self.code(f"{invited['invitation']} --name quito", 1), "exists")

    def test_hosts_with_hundreds_of_addresses(self):
        hosts = self.enterContext(network(["paris", "lima"]))
        for host in hosts:
            # The other host has no route to these.
            lines = (f"address add 10.{host.number}.{n // 200}.{n % 200 + 1}/32 dev eth0" for n in range(400))
            host.run(["ip", "-batch", "-"], stdin="\n".join(lines))
        paris, lima = (host.program(binary()) for host in hosts)
        paris("init --dir node --listen 0.0.0.0:26000")
        paris("genesis node --open")
        hosts[0].spawn([paris.binary, "node", "--dir", "node"])
        paris("status --ready --wait 60 --dir node")
        invited = paris("invite --dir node")
        joined = lima(f"join {invited['invitation']} --dir node --name lima --listen 0.0.0.0:26000")
        self.assertEqual(joined["chain_id"], invited["chain_id"])

    def test_a_line_outlasts_the_pruning_of_its_block_and_a_kill_loses_nothing(self):
        program, line = self.program, self.start("--entries 30000 --snapshot-interval 10 --keep-blocks 20")
        url = f"{program.url('testnet/node0')}/v1/light/{program.status('testnet/node0')['height']}"
        eventually("it is pruned", lambda: program("bench --rate 100 --seconds 1") and request(url)[0] == 410)
        # The slow link keeps the download from ending before the kill.
        program("testnet link node0 --rate 2mbit")
        killed = program.spawn(f"join {line} {self.options} --state-memory 2MiB")
        eventually("a chunk has come", lambda: list(program.folder.glob("lima/snapshots/chunks/*")))
        killed.kill()
        killed.wait()
        self.assertEqual(program("node --dir lima", 1)["error"]["code"], "not_joined")
        program("testnet heal")
        paid = program("tx transfer alice bob 5")
        program(f"join {line} --dir lima")
        program.start_node("lima")
        program.reach("lima", paid["height"])
        self.assertEqual(program("diff node0 --dir lima")["equal"], True)
        program.assert_no_damage()

    def test_a_false_past_is_refused_and_a_missing_one_is_reported(self):
        program = self.program
        self.start()
        amount, paid = struct.pack(">Q", 4711), program("tx transfer alice bob 4711")
        program("testnet down")
        program(f"restore testnet/node0 --dir new --validators 1 --base-port {program.reserve_ports()}")
        program("snapshot take --dir new")
        line, file = program("invite --dir new")["invitation"], program.folder / "new/node0/past/blocks"
        intact = file.read_bytes()
        for false in (with_changed_frame(intact, amount, struct.pack(">Q", 4712)), intact[:-1]):
            file.write_bytes(false)
            self.assertEqual(self.code(line, 4), "verification_failed")
            self.assertEqual(list(program.folder.glob("lima/past*")), [])
        file.write_bytes(intact)
        shutil.move(file.parent, program.folder / "aside")
        self.assertTrue(program(f"join {line} {self.options}")["lacks_past"])
        shutil.move(program.folder / "aside", file.parent)
        self.assertFalse(program(f"join {line} {self.options}")["lacks_past"])
        program.start_node("lima")
        found = eventually("it answers", lambda: program(f"query tx {paid['id']} --dir lima --node lima"))
        self.assertEqual((found["height"], found["verified"]), (paid["height"], True))

    def test_only_members_are_listed_and_discovery_switches_it_off(self):
        program = self.program
        key = program(f"join {self.start()} {self.options}")["public_key"]
        lima, client = program.start_node("lima"), tintype.Client(program.url("testnet/node0"))
        eventually("lima knows the validator", lambda: len(program("status --dir lima")["nodes"]) == 2)
        self.assertEqual(len(program.read("testnet/node0/nodes.json")["records"]), 1)
        program(f"tx member add {tintype.format_public_key(key)}")
        eventually("it has a name", lambda: client.members().names == {key: "lima"})
        lima.kill()
        lima.wait()
        program.configure("lima", "[p2p]", "[p2p]\ndiscovery = false")
        program.start_node("lima")
        self.assertEqual(len(program("status --dir lima --wait 60")["nodes"]), 1)
        eventually("its address is gone", lambda: not program("status --dir testnet/node0")["others"][0]["http"])

    def test_a_mirror_waits_for_its_own_node_although_a_validator_answers(self):
        program, line = self.program, self.start("--snapshot-interval 10 --keep-blocks 20")
        program(f"join {line} {self.options}")
        lima = program.start_node("lima")
        program("status --dir lima --wait 60")
        mirrored = program("mirror books.sqlite --once --allow-incomplete --dir lima")
        url = f"{program.url('testnet/node0')}/v1/light/{mirrored['height'] + 2}"
        eventually("it is pruned", lambda: program("bench --rate 20 --seconds 1") and request(url)[0] == 410)
        lima.terminate()
        lima.wait()
        mirror = program.spawn("mirror books.sqlite --dir lima")
        time.sleep(3)
        mirror.kill()
        mirror.wait()
        program.start_node("lima")
        program("status --dir lima --wait 60")
        self.assertEqual(program("mirror books.sqlite --once --allow-incomplete --dir lima")["gaps"], mirrored["gaps"])

    def test_verify_roots_counts_a_node_that_has_only_snapshots(self):
        program = self.program
        self.start("--entries 10")
        program("snapshot take")
        program("testnet add --space generated")
        program("tx transfer alice bob 5")
        text = program.execute("verify roots").stdout.decode()
        self.assertRegex(text, r"(?s)all nodes agree.*node1 .* agrees at \d")
