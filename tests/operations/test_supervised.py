"""What `tintype node` does for a host under a supervisor: keys, one-time options, exit codes, names."""

import shutil
import unittest

from harness.hosts import network
from harness.program import Program, binary, eventually, sandbox, stop


def init(program: Program, node: str) -> None:
    program(f"init --dir {node} --listen /ip4/127.0.0.1/tcp/0 --http 127.0.0.1:0")


class Supervised(unittest.TestCase):
    def test_a_new_folder_does_not_vouch_for_an_old_key(self) -> None:
        with sandbox(binary()) as program:
            init(program, "old")
            program("genesis old")
            init(program, "new")
            new = program.folder / "new"
            shutil.copy(program.folder / "old" / "genesis.json", new)
            (new / "key").unlink()
            (new / "key").symlink_to("../old/key")
            node = program.start_node("new")
            self.assertIn("made for another key", (new / "node.log").read_text())
            self.assertIn("the write-ahead log is missing", (new / "node.log").read_text())
            stop(node)

            # The second time stands for a crash before the file was removed.
            for _ in range(2):
                (new / "start-once").write_bytes("--vote-from 1\r\n".encode("utf-16"))
                node = program.start_node("new")
                eventually("the validator votes", lambda: program.status("new")["voting"])
                program.reach("new", 1)
                self.assertFalse((new / "start-once").exists())
                stop(node)

            # A log that has signed outlasts its key.
            init(program, "next")
            shutil.copy(program.folder / "next" / "key", new)
            (new / "node.log").unlink()
            program.start_node("new")
            self.assertNotIn("the write-ahead log is missing", (new / "node.log").read_text())

    def test_a_key_that_is_copied_into_a_new_folder_begins_a_chain(self) -> None:
        with sandbox(binary()) as program:
            init(program, "node")
            (program.folder / "node" / "key").write_text("42" * 32)
            program("genesis node")
            program.start_node("node")
            program.reach("node", 1)
            self.assertIn("counts as wiped if its chain has begun", (program.folder / "node" / "node.log").read_text())

    def test_only_lasting_failures_have_their_own_exit_code(self) -> None:
        with sandbox(binary()) as program:
            init(program, "node")
            self.assertEqual(program("node --dir node", 1)["error"]["code"], "genesis_missing")
            self.assertEqual(program("node --dir node --supervised", 78)["error"]["code"], "genesis_missing")
            program("genesis node")
            once = program.folder / "node" / "start-once"
            once.write_text("--from-bakup")
            self.assertIn("start-once", program("node --dir node --supervised", 78)["error"]["message"])
            once.unlink()
            program.start_node("node")
            self.assertEqual(program("node --dir node --supervised", 1)["error"]["code"], "node_failed")

    def test_a_mounted_key_may_be_open_to_its_group_but_not_to_all(self) -> None:
        with network(["pod"]) as (host,):
            host.run([binary(), "init", "--dir", "node"])
            mount = "mkdir secret; mv node/key secret; ln -s ../secret/key node; mount --bind -o ro secret secret"
            host.run(["sh", "-ec", mount])
            for mode in [0o440, 0o660]:
                (host.folder / "secret" / "key").chmod(mode)
                host.run([binary(), "genesis", "node", "--json"])
                for file in host.folder.rglob("genesis.json"):
                    file.unlink()
            (host.folder / "secret" / "key").chmod(0o644)
            refused = host.attempt([binary(), "node", "--dir", "node"])
            self.assertIn("defaultMode: 0440", refused.stderr)
            self.assertNotIn("chmod", refused.stderr)

    def test_the_log_says_which_configured_names_are_unknown(self) -> None:
        with network(["paris"]) as (host,):
            host.run([binary(), "init", "--dir", "node", "--peer", "/dnsaddr/members.test"])
            host.run([binary(), "genesis", "node"])
            config, log = host.folder / "node" / "tintype.toml", host.folder / "host.log"
            config.write_text(config.read_text().replace("[p2p]", '[p2p]\nadvertise = ["/dns4/paris.test/tcp/1"]'))
            host.spawn([binary(), "node", "--dir", "node"])
            eventually("both names are logged", lambda: log.read_text().count(".test") >= 2)
            self.assertIn("cannot resolve an advertised name", log.read_text())
            self.assertIn("name server 127.0.0.1:53", log.read_text())
