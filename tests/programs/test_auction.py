"""The manual's way from nothing to an auction that Python calls, while a node dies and another joins."""

import os
import re
import shutil
import subprocess
from pathlib import Path
from unittest import mock

from harness.program import ROOT, TARGET, eventually
from harness.scene import Scene

import tintype

CARGO_ENV = os.environ | {"CARGO_TARGET_DIR": str(TARGET / "programs"), "CARGO_PROFILE_DEV_DEBUG": "false"}
# A build shares the cores with other tests, and may wait for Cargo's lock.
BUILD_SECONDS_MAX = 600
# It needs more memory than the SDK's first buffer has.
HOARDER = """
tintype_sdk::methods!(hoard);

fn hoard(count: u64) -> tintype_sdk::Result<u64> {
    let mut all = Vec::new();
    (0..count).for_each(|number| all.push(number.to_string()));
    all.retain(|text| text.len() > 1);
    Ok(all.iter().map(|text| text.parse::<u64>().unwrap()).sum())
}

#[test]
fn sums() {
    assert_eq!(tintype_sdk::testing::Chain::new().query("hoard", 2000).unwrap(), 1999 * 1000 - 45);
}

#[test]
fn rounds_no_integer() {
    assert!(tintype_sdk::json!(u128::MAX).to_string().ends_with("455"));
}
"""


class Auction(Scene):
    @classmethod
    def prepare(cls):
        program = cls.program
        # As an installed program, outside of the checkout.
        program.binary = Path(shutil.copy(program.binary, program.folder / "tintype"))
        program.env["CARGO_TARGET_DIR"] = str(TARGET / "programs")
        program.timeout_seconds = BUILD_SECONDS_MAX
        # With the compiler flags of the checkout, Cargo reuses what the example programs have compiled.
        shutil.copytree(ROOT / ".cargo", program.folder / ".cargo")
        program("program new auction")
        cls.built = program("program build auction")
        shutil.copy(program.folder / cls.built["file"], program.folder / "counter.wasm")
        for line in ("init -q", "add .", "-c user.name=test -c user.email= commit -qm new"):
            subprocess.run(["git", *line.split()], cwd=program.folder / "auction", check=True)

    def start_testnet(self, options):
        """For one test only: idle nodes would take processor time from the builds of the others."""
        self.addCleanup(shutil.rmtree, self.program.folder / "testnet")
        self.addCleanup(self.program.stop_testnets)
        return self.program.start_testnet(options)

    def assert_tests_pass(self, project, count, env=CARGO_ENV):
        """Returns what Cargo has reported."""
        done = subprocess.run(["cargo", "test"], cwd=project, env=env, capture_output=True, text=True)
        self.assertIn(f"test result: ok. {count} passed", done.stdout, done.stderr[-3000:] + done.stdout)
        self.assertEqual(done.returncode, 0, done.stderr[-3000:] + done.stdout)
        return done.stderr

    def write_and_test(self, source, count=1):
        project = self.program.folder / "auction"
        (project / "src/lib.rs").write_text(source)
        return self.assert_tests_pass(project, count)

    def test_the_new_project_is_a_counter(self):
        self.start_testnet("--validators 1")
        self.program("program deploy counter counter.wasm")
        tried = self.program("""program call counter add '{"by": 5}' --dry-run""")
        self.assertIn("counter/count", [change["key"] for change in tried["changes"]])
        called = self.program("""program call counter add '{"by": 5}'""")
        self.assert_has(called, result=5, fuel=tried["fuel"], verified=True)
        self.assertEqual(called["events"], [{"program": "counter", "name": "added", "data": 5}])
        self.assert_has(self.program(f"query tx {called['id']}"), result=5, verified=True)
        self.assert_has(
            self.program(f"program query counter count --min-height {called['height']}"), result=5, verified=False
        )
        failed = self.program("program call counter reset --from bob", 3)["error"]
        self.assertEqual(failed["code"], "program_failed")
        self.assertRegex(failed["message"], r"only the owner may reset the counter \(fuel used: \d+\)")
        self.assert_fails(f"program query counter count {'1' * 9000}", 3, "too_large")
        self.program("program renounce counter --yes")
        self.assert_fails("program deploy counter counter.wasm", 3, "program_failed")
        self.assert_has(self.program("program show counter"), owner=None, methods=["add", "count", "reset"])

    def test_a_missing_target_gets_the_command_that_installs_it(self):
        self.program("program new bare")
        compiler = self.program.folder / "bare/rustc"
        compiler.write_text(f'#!/bin/sh\nexec "{shutil.which("rustc")}" --sysroot "{compiler.parent}" "$@"\n')
        compiler.chmod(0o755)
        with mock.patch.dict(self.program.env, PATH=f"{compiler.parent}:{os.environ['PATH']}"):
            error = self.program("program build bare", 1)["error"]
        self.assert_has(error, code="no_toolchain", help="run `rustup target add wasm32-unknown-unknown`")

    def test_a_clone_passes_its_tests_and_has_the_same_hash_in_another_cargo_home(self):
        program, folder = self.program, self.program.folder
        clone = folder / "a/clone"
        subprocess.run(["git", "clone", "-q", folder / "auction", clone], check=True)
        self.assert_tests_pass(clone, 2, CARGO_ENV | {"PATH": f"{folder}:{os.environ['PATH']}"})
        self.assertFalse((clone / ".tintype/engine/Cargo.lock").exists(), "the installed binary runs the chain")
        # The same downloads, under another path.
        home = folder / "home"
        home.symlink_to(os.environ.get("CARGO_HOME") or Path.home() / ".cargo")
        other = {"CARGO_HOME": str(home), "CARGO_TARGET_DIR": str(folder / "target"), "RUSTFLAGS": "-Copt-level=0"}
        with mock.patch.dict(program.env, other, CARGO_PROFILE_RELEASE_OPT_LEVEL="1"):
            self.assertEqual(program("program build a/clone")["code_hash"], self.built["code_hash"])

    def test_the_program_in_the_manual_passes_its_test(self):
        manual = (ROOT / "docs/guide/programs.md").read_text()
        self.write_and_test(re.search(r"```rust\n(.*?)```", manual, re.DOTALL)[1])

    def test_tests_allocate_much_round_no_integer_and_need_no_installed_binary(self):
        engine = self.program.folder / "auction/.tintype/engine"
        # These versions of the dependencies are already compiled.
        shutil.copy(ROOT / "ledger/programs/Cargo.lock", engine)
        # The compiled SDK knows its folder, and Cargo would otherwise reuse that of the clone.
        (engine.parent / "sdk/src/lib.rs").touch()
        main = engine / "src/main.rs"
        self.addCleanup(main.write_text, main.read_text())
        # Now the SDK is of another version than any installed binary.
        main.write_text(main.read_text() + "\n")
        self.assertIn("Compiling tintype-engine", self.write_and_test(HOARDER, 2))

    def test_bids_count_once_while_a_node_dies_and_another_joins(self):
        program = self.program
        self.write_and_test(Path(__file__).with_name("auction.rs").read_text())
        started = self.start_testnet("--snapshot-interval 20")
        genesis = tintype.Genesis.load(program.folder / "testnet/genesis.json")
        client = tintype.Client(*(node["http"] for node in started["nodes"]), trust=genesis)
        program(f"program deploy auction {program('program build auction')['file']}")
        keys = {
            name: tintype.SecretKey.load(program.folder / "testnet/keys" / name) for name in ("alice", "bob", "carol")
        }
        alice, bob, carol = (tintype.Sender(client, key) for key in keys.values())
        alice.call("auction", "start", 100_000)

        def held(name):
            return client.account(keys[name].address).balance

        before = {name: held(name) for name in keys}
        for price in range(1, 61):
            if price == 20:
                program("testnet kill node0")
            if price == 45:
                program("testnet add")
            receipt = (carol, bob)[price % 2].call("auction", "bid", amount=price)
            self.assertEqual((receipt.verified, receipt.events[0].data), (True, {"amount": price}))
        with self.assertRaises(tintype.RefusedError) as refused:
            bob.call("auction", "bid", amount=60)
        self.assertEqual((refused.exception.code, refused.exception.message), ("program_failed", "bid more than 60"))
        closed = alice.call("auction", "close")
        self.assertEqual(closed.result, keys["carol"].address)
        # Each bid has a record, whose deposit is 1.
        self.assertEqual({name: held(name) - before[name] for name in keys}, {"alice": 60, "bob": -30, "carol": -90})

        latest = program("query space auction --prefix bid/ --reverse --limit 2")
        self.assertEqual([record["key"] for record in latest["records"]], ["bid/00000060", "bid/00000059"])
        self.assert_has(latest, next="bid/00000058", verified=True, complete=False)
        program("testnet start node0")
        for node in ("node0", "node4"):
            program.reach(f"testnet/{node}", closed.height)
        self.assertIn("fetched and verified the snapshot", (program.folder / "testnet/node4/node.log").read_text())
        eventually("all roots agree", lambda: program(f"verify roots --no-strict --height {closed.height}"))
        self.assert_has(program("program show auction --node node4"), balance=0, verified=True)
        program("testnet down")
        program("verify ledger --dir testnet/node0")
