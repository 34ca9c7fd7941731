"""`testnet run` gives a command a testnet and leaves nothing behind. Background processes inherit nothing."""

import fcntl
import os
import pty
import shlex
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path
from typing import Any

from harness.program import TIMEOUT_SECONDS, Program, binary, eventually, fetch, sandbox, stop, text_of
from harness.runbooks import Section

ONE = "--validators 1"
# Reports its environment, and then runs each line of its input.
SERVANT = 'echo "$TINTYPE_DIR $TINTYPE_NODES"; while read -r line; do eval "$line" >&2; echo $?; done'


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.program: Program = self.enterContext(sandbox(binary()))
        self.temporary = self.program.folder / "tmp"
        self.temporary.mkdir()
        self.log = self.program.folder / "command.log"
        (self.program.folder / "tintype").symlink_to(self.program.binary)
        self.program.env |= {"TMPDIR": str(self.temporary), "PATH": f"{self.program.folder}:{os.environ['PATH']}"}

    def start(self, *words: str, **options: Any) -> subprocess.Popen[str]:
        options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "start_new_session": True} | options
        with self.log.open("a") as log:
            folder, env = self.program.folder, self.program.env
            # The tests may themselves run under `nohup`.
            line = ["env", "--default-signal", *words]
            process = subprocess.Popen(line, cwd=folder, env=env, stderr=log, text=True, **options)
        self.program.cleanup.callback(stop, process)
        return process

    def shell(self, script: str) -> str:
        process = self.start("bash", "-ec", script)
        output, _ = process.communicate(timeout=TIMEOUT_SECONDS)
        self.assertEqual(process.returncode, 0, self.log.read_text())
        return output

    def processes(self) -> list[str]:
        """All processes of this test, which have its TMPDIR."""
        lines = subprocess.check_output(["ps", "axeww", "-o", "pid=,command="], text=True, errors="replace")
        return [line[:200] for line in lines.splitlines() if f"TMPDIR={self.temporary}" in line]

    def left(self) -> list[object]:
        return [*self.processes(), *self.temporary.iterdir()]


class Servant:
    """A run whose command does what the test says."""

    def __init__(self, case: Case, options: str = ONE, wait: bool = True) -> None:
        self.log = case.log
        self.runner = case.start("tintype", "testnet", "run", *options.split(), "--", "sh", "-c", SERVANT)
        if wait:
            self.wait_until_started()

    def wait_until_started(self) -> None:
        assert self.runner.stdout
        folder, urls = self.runner.stdout.readline().split()
        self.folder, self.urls = Path(folder), urls.split(",")

    def do(self, *lines: str) -> None:
        assert self.runner.stdin and self.runner.stdout
        for line in lines:
            print(line, file=self.runner.stdin, flush=True)
            assert self.runner.stdout.readline() == "0\n", f"`{line}` has failed: {self.log.read_text()}"

    def finish(self) -> int:
        self.runner.communicate(timeout=TIMEOUT_SECONDS)
        return self.runner.returncode


class Running(Case):
    def test_the_command_has_the_streams_and_gives_the_exit_code(self) -> None:
        script = shlex.quote("cat; umask; tintype query account bob >/dev/null && exit 7")
        line = f"testnet run {ONE} --followers 1 --unit EUR --decimals 2 -- sh -c {script} --json"
        done = self.program.execute(line, input=b"typed\n", umask=0o022)
        self.assertEqual((done.returncode, done.stdout, self.left()), (7, b"typed\n0022\n", []), done.stderr)
        self.assertFalse((self.program.folder / "testnet").exists())

    def test_exit_codes_are_those_of_a_shell(self) -> None:
        (self.program.folder / "text").write_text("")
        for command, code in (("sh -c 'kill -9 $$'", 137), ("no-such-program", 127), ("./text", 126)):
            done = self.program.execute(f"testnet run {ONE} -- {command}")
            self.assertEqual((done.returncode, done.stdout, self.left()), (code, b"", []), done.stderr)

    def test_a_run_that_cannot_start_runs_nothing(self) -> None:
        for options in ("--dir other", "--detach", "--parameter nothing=1", "--parameter operations_max=0"):
            self.assertEqual(self.program(f"testnet run {options} -- touch ran", 2)["error"]["code"], "usage")
        self.assertNotEqual(self.program.run("testnet run --fork missing.tintype -- touch ran")[0], 0)
        self.assertEqual(self.left(), [])
        self.program.env["TMPDIR"] = str(self.temporary / "missing")
        self.assertEqual(self.program("testnet run -- touch ran", 1)["error"]["code"], "not_writable")
        self.assertFalse((self.program.folder / "ran").exists())

    def test_runs_keep_their_ports_while_their_nodes_are_down(self) -> None:
        first = Servant(self)
        first.do("tintype testnet down")
        others = [Servant(self, wait=False) for _ in range(2)]
        for other in others:
            other.wait_until_started()
        first.do("tintype testnet --detach")
        runs = [first, *others]
        self.assertEqual(len({run.folder for run in runs}), len(runs))
        self.assertEqual(len({fetch(f"{run.urls[0]}/v1/status")["chain_id"] for run in runs}), len(runs))
        self.assertEqual(([run.finish() for run in runs], self.left()), ([0] * len(runs), []))

    def test_the_examples_of_the_guide(self) -> None:
        (first,) = Section("guide/testing.md#test-an-app").blocks("sh")
        self.assertIn("from acme to bolt", self.shell(first))
        (reset,) = Section("guide/testing.md#reset-between-tests").blocks("sh")
        self.assertRegex(self.shell(reset), r"(?s)back at initial.*balance +1,000,000\n")

    def test_one_command_resets_the_testnet(self) -> None:
        run = Servant(self, "--validators 3 --followers 1 --private --unit EUR --decimals 2")
        status = f"testnet status --dir {run.folder}"
        self.assertEqual([node["ready"] for node in self.program(status)["nodes"]], [True] * 4)
        for _ in range(2):
            faults = ("link --delay 5ms", "partition node3", "kill node1", "pause node2")
            run.do("tintype tx transfer alice bob 5 --raw", *(f"tintype testnet {fault}" for fault in faults))
            run.do("tintype testnet load initial")
            after = self.program(status)
            self.assertEqual(after["faults"], [])
            self.assertEqual([node["http"] for node in after["nodes"] if node["ready"]], run.urls)
            self.assertEqual(self.program(f"query account bob --dir {run.folder}")["balance"], 1_000_000)
        self.assertNotIn("outside the testnet", self.log.read_text())
        self.assertIn("EUR", text_of(self.program, f"query account bob --dir {run.folder}"))
        self.assertEqual((run.finish(), self.left()), (0, []))


class Ending(Case):
    def busy_run(self) -> Servant:
        run = Servant(self)
        changes = ("load initial", "add", "restart node0", "pause node1")
        run.do(*(f"tintype testnet {change}" for change in changes), "sh -c 'sleep 600 &'")
        return run

    def test_nothing_survives_a_signal_to_the_runner(self) -> None:
        run = self.busy_run()
        run.runner.terminate()
        self.assertEqual((run.runner.wait(TIMEOUT_SECONDS), self.left()), (128 + signal.SIGTERM, []))

    def test_nothing_survives_a_killed_runner_or_group(self) -> None:
        for kill in (os.kill, os.killpg):
            run = self.busy_run()
            run.do("trap '' TERM")
            kill(run.runner.pid, signal.SIGKILL)
            eventually("nothing is left", lambda: not self.left())

    def test_nothing_survives_an_end_during_the_start(self) -> None:
        for pattern in ("*", "*/genesis.json", "*/node0/node.log"):
            for number in (signal.SIGKILL, signal.SIGTERM):
                runner = Servant(self, "--validators 2", wait=False).runner
                while not any(self.temporary.glob(pattern)):
                    self.assertIsNone(runner.poll())
                    time.sleep(0.001)
                os.killpg(runner.pid, number)
                self.assertIn(runner.wait(TIMEOUT_SECONDS), (-signal.SIGKILL, 128 + signal.SIGTERM))
                eventually("nothing is left", lambda: not self.left())


class PortableEnding(Ending):
    """The portable path finds the processes of a run with `ps`."""

    def setUp(self) -> None:
        super().setUp()
        self.program.env["TINTYPE_PORTABLE"] = "1"


class Signals(Case):
    def test_signals_reach_the_command(self) -> None:
        for number in (signal.SIGINT, signal.SIGHUP):
            run = Servant(self)
            run.runner.send_signal(number)
            self.assertEqual((run.runner.wait(TIMEOUT_SECONDS), self.left()), (128 + number, []))

    def test_ctrl_c_arrives_once_and_the_nodes_serve_the_cleanup(self) -> None:
        script = """if True:
            import os, signal, subprocess, sys
            seen = []
            signal.signal(signal.SIGINT, lambda *_: seen.append(1))
            print(os.tcgetpgrp(0) == os.getpgrp(), flush=True)
            input()
            sys.exit(10 * len(seen) + subprocess.call("tintype tx transfer alice bob 5".split()))"""
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        words = ["tintype", "testnet", "run", *ONE.split(), "--", sys.executable, "-c", script]
        runner = self.start("setsid", "--ctty", *words, stdin=terminal, start_new_session=False)
        assert runner.stdout
        self.assertEqual(runner.stdout.readline(), "True\n")
        os.write(keyboard, b"\x03\n")
        self.assertEqual((runner.wait(TIMEOUT_SECONDS), self.left()), (10, []))

    def test_nohup_holds_for_the_command(self) -> None:
        self.assertEqual(self.shell(f"nohup tintype testnet run {ONE} -- sh -c 'kill -HUP $$; echo on'"), "on\n")


class Inheriting(Case):
    def detach(self) -> str:
        return f"tintype testnet --detach {ONE} --base-port {self.program.reserve_ports()}"

    def test_a_detached_testnet_keeps_no_lock_and_no_pipe(self) -> None:
        self.shell(f"flock job.lock bash -c 'exec 3>&1; {self.detach()} >/dev/null 2>&1' | cat")
        self.program("testnet status")
        with (self.program.folder / "job.lock").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def assert_has_nothing(self, pid: int) -> None:
        process = Path(f"/proc/{pid}")
        status = dict(line.split(":\t", 1) for line in (process / "status").read_text().splitlines())
        held = subprocess.run(["ls", "-l", process / "fd"], capture_output=True, text=True).stdout
        self.assertNotIn("job.lock", held)
        self.assertEqual((os.readlink(process / "cwd"), os.getsid(pid)), ("/", pid))
        self.assertEqual([int(status[mask], 16) & 1 << signal.SIGUSR2 - 1 for mask in ("SigBlk", "SigIgn")], [0, 0])
        self.assertNotIn(b"TINTYPE_TOKEN", (process / "environ").read_bytes())

    def test_no_background_process_has_anything_of_its_caller(self) -> None:
        caller = "exec 77>job.lock; TINTYPE_TOKEN=x env --block-signal=USR2 --ignore-signal=USR2"
        self.program.start_testnet(ONE)
        self.program("testnet down")
        for line in ("--detach", "restart node0", "save copy", "load copy", "add"):
            self.shell(f"{caller} tintype testnet {line}")
            self.assert_has_nothing(self.program("testnet status")["nodes"][-1]["pid"])
        self.program("testnet down")

        browser = self.program.folder / "xdg-open"
        browser.write_text("#!/usr/bin/env -S tail -f /dev/null\n")
        browser.chmod(0o755)
        words = f"tintype testnet run {ONE} --open -- sh -c 'echo; cat'"
        runner = self.start("bash", "-c", f"{caller} {words}")
        assert runner.stdout
        runner.stdout.readline()
        for words in ("xdg-open", "--keep-for", " node --dir"):
            (pid,) = (int(line.split()[0]) for line in self.processes() if words in line)
            if words == "xdg-open":
                self.addCleanup(os.kill, pid, signal.SIGKILL)
            self.assert_has_nothing(pid)
        runner.communicate(timeout=TIMEOUT_SECONDS)
