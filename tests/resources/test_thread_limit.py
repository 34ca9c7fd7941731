"""At a limit on threads, a command gives one error that names the limit, and changes no data."""

import os
import re
import shutil
import subprocess
import time
import unittest
from contextlib import ExitStack
from dataclasses import replace

from harness.program import binary, eventually, sandbox


class ThreadLimit(unittest.TestCase):
    def setUp(self):
        cleanup = ExitStack()
        self.addCleanup(cleanup.close)
        self.tintype = cleanup.enter_context(sandbox(binary()))
        # The limit counts all threads of a user, and does not apply to root.
        self.alone = ["unshare", "--user"]
        if os.geteuid() == 0:
            files = [f"--{kind}-caps=+dac_override,+fowner" for kind in ("inh", "ambient")]
            self.alone = ["setpriv", f"--reuid={20_000 + os.getpid() % 40_000}", *files]

    def limited(self, threads):
        return replace(self.tintype, enter=lambda words: [*self.alone, "prlimit", f"--nproc={threads}:", *words])

    def files(self):
        return {path: path.read_bytes() for path in self.tintype.folder.glob("testnet/node0/**/*") if path.is_file()}

    def assert_names_limit(self, threads, line):
        error = self.limited(threads)(line, 1)["error"]
        self.assertEqual(error["code"], "thread_limit", (threads, error))
        self.assertIn(f"{threads} for this user (`ulimit -u`)", error["message"])

    def test_a_node_or_testnet_that_cannot_have_its_threads_changes_nothing(self):
        self.tintype.start_testnet()
        self.tintype("tx transfer alice bob 5")
        self.tintype("testnet down")
        before = self.files()
        for threads in range(1, 30):
            self.assert_names_limit(threads, "node --dir testnet/node0")
        for threads in (1, 2, 3, 60, 110):
            self.assert_names_limit(threads, "testnet --detach")
        self.assertEqual(self.files(), before)

        self.limited(1000)("testnet --detach")
        self.assertEqual(self.tintype("tx transfer alice bob 5")["status"], "committed")

    def test_near_the_limit_a_testnet_runs_whole_or_names_the_limit(self):
        self.tintype.start_testnet()
        self.tintype("testnet down")
        error = self.limited(20)("testnet --detach", 1)["error"]
        needed = int(re.search(r"(\d+) more threads", error["message"])[1])
        outcomes = set()
        for threads in range(needed, needed + 40, 8):
            code, answer = self.limited(threads).run("testnet --detach")
            outcomes |= {answer["error"]["code"]} if code else {node["state"] for node in answer["nodes"]}
            self.tintype("testnet down")
        self.assertEqual(outcomes, {"thread_limit", "running"})

    def test_a_refused_node_is_not_created(self):
        self.tintype.start_testnet()
        self.assert_names_limit(30, "testnet add")
        self.assertEqual(len(self.tintype("status")["nodes"]), 4)

    def test_a_signer_does_not_blame_its_disk(self):
        self.tintype.start_testnet("--validators 1")
        self.tintype("testnet down")
        allowed = self.tintype("init --dir node")["public_key"]
        self.tintype("init --dir signer")
        shutil.copy(self.tintype.folder / "testnet/node0/genesis.json", self.tintype.folder / "signer")
        self.assert_names_limit(2, f"signer --dir signer --listen 127.0.0.1:0 --allow {allowed}")

    def test_other_commands_do_not_panic(self):
        self.tintype.start_testnet()
        for threads in (1, 2, 3):
            for line in ("status", "verify roots", "bench --seconds 1"):
                self.assert_names_limit(threads, line)

    def test_a_running_node_reports_the_limit_until_it_is_raised(self):
        self.tintype.start_testnet("--validators 1")
        self.tintype("testnet down")
        node = self.limited(1000).spawn("node --dir testnet/node0", "node.log")
        eventually("it runs", lambda: self.tintype("tx transfer alice bob 5"))
        # Tokio ends a blocking thread after ten idle seconds.
        time.sleep(12)

        def logs(threads, text):
            subprocess.run([*self.alone, "prlimit", f"--pid={node.pid}", f"--nproc={threads}:"], check=True)
            eventually(f"it logs `{text}`", lambda: text in (self.tintype.folder / "node.log").read_text())

        logs(10, "10 for this user (`ulimit -u`)")
        self.assertIn("cannot start threads", "".join(self.tintype.status("testnet/node0")["problems"]))
        # Another thread writes a block of this size, if there is one.
        puts = [{"kind": "put", "space": "notes", "key": f"{number}", "value": "x" * 4000} for number in range(10)]
        self.tintype.write("batch.json", puts)
        self.tintype("tx space create notes")
        self.assertEqual(self.tintype("tx batch batch.json")["status"], "committed")
        self.tintype("snapshot take")
        logs(1000, "a problem is solved")
        self.assertEqual(self.tintype("tx transfer alice bob 5")["status"], "committed")
