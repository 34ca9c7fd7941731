"""A command that meets a full disk says so, leaves nothing half made, and works once there is room.

Each run gets a new copy of a prepared folder as `disk`. A first run counts the calls that need
room, and the disk then fills before each of them, or before some if the command is slow.
"""

import json
import re
import shutil
import unittest
from collections import defaultdict
from dataclasses import dataclass
from fnmatch import fnmatch
from itertools import count
from pathlib import Path

from harness.faults import full_disk, with_faults
from harness.program import binary, eventually, sandbox, stop

PLENTY = 1_000_000
FAULTS_SHOWN = 12
# These hold nothing that a later command relies on.
HARMLESS = ("*lock", "*.log", "*/sending/*", "*/newest-block.json", "*/tintype-path")
# A node that the disk has ended cleans these up at its next start, as after a crash.
OF_A_NODE = tuple(f"*/{store}/*" for store in ("index", "history", "wal", "ledger*", "movements*", "snapshots"))
# SQLite takes an empty file as a new one.
MAY_BE_EMPTY = ("*.db",)
GENESIS = "--genesis testnet/genesis.json"
LOST = "lost.tintype --genesis stopped/net/genesis.json"
NODE, NET = "--dir disk/node", "--dir disk/net"


@dataclass
class Case:
    line: str
    points_max: int = 16
    # Patterns of files that a failed run may change, because the next one goes on with them.
    progress: tuple = ()
    template: str = "small"


CASES = {
    "init": Case(f"init --dir disk/new {GENESIS}"),
    "genesis": Case("genesis disk/a disk/b --out disk/genesis.json"),
    "join": Case("join {invitation} --dir disk/new {addresses}", 3, ("new/*",)),
    "keys_add": Case(f"keys add new {NODE}"),
    "keys_import": Case(f"keys import new testnet/keys/bob {NODE}"),
    "keys_export": Case(f"keys export old disk/old.key {NODE}"),
    "keys_export_linked": Case(f"keys export linked disk/linked.key {NODE}"),
    "keys_protect": Case(f"keys protect old --new-passphrase-file phrase {NODE}"),
    "keys_account": Case(f"keys account heir {{carol}} {NODE} --node old"),
    "token_add": Case(f"token add new --scope read {NODE}"),
    "token_remove": Case(f"token remove old {NODE}"),
    "remote_add": Case(f"remote add new {{unused_url}} --token-file token {NODE}"),
    "remote_add_first": Case("remote add new {url} --chain-id {chain} --dir disk/new", progress=("new/*",)),
    "remote_remove": Case(f"remote remove old {NODE}"),
    "snapshot_export": Case("snapshot export {height} disk/new.tintype", 4),
    "snapshot_export_over": Case("snapshot export {height} disk/old.tintype --force", 4),
    "snapshot_import": Case("snapshot import state.tintype disk/node", 6, ("node/snapshots/*",)),
    "program_new": Case("program new disk/counter", 5),
    "picture_drawing": Case("picture show {height} --svg disk/old.tintype"),
    "man": Case("man disk/man", 2, ("man/*",)),
    "mirror": Case(f"mirror disk/new.db --once --allow-incomplete --from state.tintype {GENESIS}", 5, ("new.db*",)),
    "restore_member": Case(
        f"restore {LOST} --dir disk/new --label again --key disk/node/key --validator a={{key}}",
        8,
        ("new/*", "node/replaced"),
    ),
    "restore_testnet": Case(f"restore {LOST} {NET} --validators 1 --base-port {{port}}", 4, ("net/*",)),
    "testnet_create": Case(f"testnet --detach {NET} --validators 1 --base-port {{port}}", 5, ("net/*",)),
    "testnet_save": Case(f"testnet save new {NET}", 5, ("net/node0/*",), "stopped"),
    "testnet_load": Case(f"testnet load old {NET}", 5, ("net/node0/*", "net/unfinished-load"), "stopped"),
}
PRINTING = (
    f"token add new --scope read {NODE}",
    f"keys export old {NODE}",
    "tx transfer alice bob 1 --sign-only",
    "query account alice --proof --json",
    "query accounts --csv",
    "picture show {height} --json",
    "invite",
    "completions bash",
)


def files_in(folder):
    found = {str(file.relative_to(folder)): file for file in folder.rglob("*") if file.is_file()}
    return {name: file.read_bytes() for name, file in found.items() if not matches(name, HARMLESS)}


def matches(name, patterns):
    return any(fnmatch(name, pattern) for pattern in patterns)


def spread(calls, points_max):
    return sorted({point * (calls - 1) // (points_max - 1) for point in range(points_max)})


def wrong_exit(done):
    if len(done.stdout.splitlines()) > 1 and "backup" not in done.args:
        yield "prints several JSON documents"
    if b"panicked" in done.stderr or not done.stdout:
        yield f"crashes: {done.stderr[-300:]}"
    elif (error := json.loads(done.stdout.splitlines()[-1]).get("error", {})).get(
        "code"
    ) != "disk_full" or done.returncode != 1:
        yield f"exits with {done.returncode}: {error}"


def leftovers(before, after, complete, progress):
    for name in sorted(before.keys() | after.keys()):
        if before.get(name) == after.get(name) or matches(name, OF_A_NODE) and matches(name, progress):
            continue
        is_half = after.get(name) == b"" and complete.get(name) and not matches(name, MAY_BE_EMPTY)
        if is_half or name.endswith((".new", ".tmp", ".partial")) or not matches(name, progress):
            verb = "leaves" if name not in before else "changes" if name in after else "loses"
            yield f"{verb} {name}{' empty' if is_half else ''}"


class FullDisk(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        program = cls.program = cls.enterClassContext(sandbox(binary()))
        program.env, cls.disk = with_faults(program.env), program.folder / "disk"
        program.timeout_seconds = 15
        program.start_testnet("--validators 1")
        height, url = program("snapshot take")["height"], program.url("testnet/node0")
        eventually("the picture is complete", lambda: program(f"picture show {height}")["complete"])
        program(f"snapshot export {height} state.tintype")
        port = program.reserve_ports()
        cls.values = {
            "height": height,
            "url": url,
            "unused_url": f"http://127.0.0.1:{port + 20}",
            "port": port,
            "addresses": f"--listen 127.0.0.1:{port} --http 127.0.0.1:{port + 1}",
            "invitation": program("invite")["invitation"],
            "chain": program.status("testnet/node0")["chain_id"],
            "carol": program("keys show carol")["address"],
            "key": program(f"init --dir small/node {GENESIS}")["public_key"],
        }
        (program.folder / "phrase").write_text("two words")
        shutil.copy(program.folder / "testnet/node0/api-token", program.folder / "token")
        shutil.copy(program.folder / "state.tintype", program.folder / "small/old.tintype")
        for line in ("keys add old", "token add old --scope read", f"remote add old {url} --token-file token"):
            program(f"{line} --dir small/node")
        program(f"tx key replace {program('keys add heir --dir small/node')['public_key_text']} --from carol")
        program(f"remote add other http://127.0.0.1:{port + 21} --token-file token --dir small/node")
        program("keys add linked --dir small/node")
        program(f"keys account linked {program('keys show bob')['address_text']} --dir small/node")
        for name in "ab":
            program(f"init --dir small/{name}")
        program.start_testnet("--validators 1 --dir stopped/net")
        export = f"snapshot export {program('snapshot take --dir stopped/net')['height']} lost.tintype"
        for line in (export, "testnet down", "testnet save old", "keys add later"):
            program(f"{line} --dir stopped/net")

    def setUp(self):
        self.faults = defaultdict(list)

    def tearDown(self):
        self.stop_testnet()
        if self.faults:
            faults = sorted(self.faults, key=lambda fault: fault.startswith("leaves"))[:FAULTS_SHOWN]
            self.fail("".join(f"\nafter {self.faults[fault]} calls: {fault}" for fault in faults))

    def note(self, point, faults):
        for fault in faults:
            self.faults[fault].append(point)

    def stop_testnet(self):
        if (self.disk / "net").exists():
            self.program.run(f"testnet down {NET}")

    def reset(self, template="small"):
        self.stop_testnet()
        shutil.rmtree(self.disk, ignore_errors=True)
        shutil.copytree(self.program.folder / template, self.disk)
        return files_in(self.disk)

    def attempt(self, line, point, folder=None):
        with full_disk(self.program.env, folder or self.disk, point) as disk:
            return self.program.execute(f"--json {line}"), point - disk.calls_left

    def repeat(self, line, point):
        code, answer = self.program.run(line)
        if code:
            self.note(point, [f"fails with room: {answer}"])

    def check(self, case):
        line = case.line.format(**self.values)
        self.reset(case.template)
        done, calls = self.attempt(line, PLENTY)
        self.assertTrue(done.returncode == 0 and calls, done)
        self.stop_testnet()
        complete = files_in(self.disk)
        for point in spread(calls, case.points_max):
            before = self.reset(case.template)
            done, _ = self.attempt(line, point)
            self.stop_testnet()
            after = files_in(self.disk)
            if done.returncode == 0:
                # The command could do without what was refused, such as a line of a log.
                self.note(point, (f"succeeds, but {fault}" for fault in leftovers(before, after, complete, ["*"])))
                continue
            self.note(point, [*wrong_exit(done), *leftovers(before, after, complete, case.progress)])
            advice = re.search(r"is restored: .* `tintype (.*?)`", done.stdout.decode())
            self.repeat(advice[1] if advice else line, point)

    def test_output(self):
        for line in PRINTING:
            with self.subTest(line), Path("/dev/full").open("w") as full:
                before = self.reset()
                done = self.program.execute(line.format(**self.values), stdout=full)
                self.assertEqual(done.returncode, 1, done.stderr)
                self.assertIn(b"No space left", done.stderr)
                self.assertEqual(list(leftovers(before, files_in(self.disk), {}, ())), [])

    def test_a_payment_without_output_says_that_it_was_made(self):
        for option in ("", "--json"):
            with Path("/dev/full").open("w") as full:
                done = self.program.execute(f"tx transfer alice bob 1 {option}", stdout=full)
            self.assertEqual(done.returncode, 1)
            self.assertIn(b"the command did its work", done.stderr)

    def test_a_drawing_goes_to_standard_output(self):
        self.assertIn(b"<svg", self.program.execute(f"picture show {self.values['height']} --svg /dev/stdout").stdout)

    def test_join_while_it_creates_the_folder(self):
        line = CASES["join"].line.format(**self.values)
        for point in (6, 8, 12):
            self.reset()
            self.note(point, wrong_exit(self.attempt(line, point)[0]))
            self.repeat(line, point)

    def test_tx_key_replace(self):
        program, options = self.program, f"{NODE} --node old --yes"
        for point in count():
            self.reset()
            account = program(f"keys add owner {NODE}")["address_text"]
            program(f"testnet fund {account} 1000")
            program(f"keys add next {NODE}")
            before, line = files_in(self.disk), f"tx key replace next --from owner {options}"
            done, calls = self.attempt(line, point)
            if done.returncode:
                self.note(point, [*wrong_exit(done), *leftovers(before, files_in(self.disk), {}, ())])
                self.repeat(line, point)
            self.repeat(f"tx transfer next {self.values['carol']} 1 --dry-run {options}", point)
            if calls <= point:
                break

    def test_testnet_add(self):
        self.reset("stopped")
        self.program(f"testnet --detach {NET}")
        for point in (2, 5, 20):
            line = f"testnet add new{point} {NET} --timeout 20"
            done, _ = self.attempt(line, point, self.disk / f"net/new{point}")
            if done.returncode:
                self.note(point, wrong_exit(done))
                is_created = (self.disk / f"net/new{point}").exists()
                self.repeat(f"testnet start new{point} {NET}" if is_created else line, point)

    def test_backup(self):
        program = self.program
        for point in (0, 4, 8, 12):
            self.reset()
            with full_disk(program.env, self.disk, point):
                self.note(point, wrong_exit(program.execute("--json backup disk/backup")))
            self.note(point, leftovers({}, files_in(self.disk), {}, ["*"]))
            backup = program.spawn("backup disk/backup")
            eventually("the backup can be restored", lambda: program(f"backup verify disk/backup {GENESIS}"))
            stop(backup)


for name, case in CASES.items():
    setattr(FullDisk, f"test_{name}", lambda self, case=case: self.check(case))
