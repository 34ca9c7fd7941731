"""A service's unit restarts it if that can help, and takes a stop for a success."""

import re
import socket
import unittest
from pathlib import Path

from harness.program import TIMEOUT_SECONDS, binary, eventually, request, sandbox, stop
from harness.proxy import proxy

UNITS = Path(__file__).parents[2] / "node/deploy/debian"
GENESIS = "--genesis testnet/genesis.json"


def exit_codes(unit, setting):
    listed = re.search(rf"^{setting}ExitStatus=(.*)", (UNITS / f"{unit}.service").read_text(), re.MULTILINE)
    return [int(code) for code in listed[1].split()]


class ServiceExits(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.program = cls.enterClassContext(sandbox(binary()))
        cls.program.start_testnet("--validators 1")
        cls.program("snapshot take")

    def assert_stays_down(self, unit, line, code):
        exit_code, answer = self.program.run(line)
        self.assertEqual(answer["error"]["code"], code)
        self.assertIn(exit_code, exit_codes(unit, "RestartPrevent"))

    def test_a_node_without_its_key(self):
        self.program(f"init --dir keyless {GENESIS}")
        (self.program.folder / "keyless/key").unlink()
        self.assert_stays_down("tintype", "node --dir keyless --supervised", "io")
        self.program("node --dir keyless", 1)

    def test_a_backup_with_a_malformed_genesis(self):
        self.program.write("malformed.json", {})
        self.assert_stays_down("tintype-backup", "backup none --genesis malformed.json", "genesis_malformed")

    def test_a_stopped_signer(self):
        program, port = self.program, self.program.reserve_ports()
        program(f"init --dir signer {GENESIS}")
        node = program("keys show bob")["public_key"]
        signer = program.spawn(f"signer --dir signer --listen 127.0.0.1:{port} --allow {node}", "signer.log")
        eventually("it listens", lambda: "signing" in (program.folder / "signer.log").read_text())
        signer.terminate()
        self.assertIn(signer.wait(TIMEOUT_SECONDS), exit_codes("tintype-signer", "Success"))

    def test_a_backup_outlasts_the_page_of_a_proxy(self):
        program, pages = self.program, []

        def answer(path, _):
            return pages.pop() if pages and "/log" in path else None

        with proxy(program.url("testnet/node0"), answer) as url:
            backup, port = self.start_backup(f"proxied --node {url}")
            pages += [(200, b"<html>Back soon</html>")] * 3
            eventually("it asks again", lambda: not pages)
            self.wait_until_ready(port)
            stop(backup)

    @unittest.skipUnless(Path("/proc/self/fd").exists(), "needs /proc")
    def test_idle_clients_take_no_files_from_a_backup(self):
        backup, port = self.start_backup("watched")
        for _ in range(100):
            self.enterContext(socket.create_connection(("127.0.0.1", port)))
        self.program("tx transfer alice bob 1")
        self.assertLess(len(list(Path(f"/proc/{backup.pid}/fd").iterdir())), 50)
        stop(backup)

    def start_backup(self, options):
        port = self.program.reserve_ports()
        backup = self.program.spawn(f"backup {options} --http 127.0.0.1:{port}")
        self.wait_until_ready(port)
        return backup, port

    def wait_until_ready(self, port):
        eventually("the backup is ready", lambda: request(f"http://127.0.0.1:{port}/ready")[0] == 200)
