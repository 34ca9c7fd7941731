"""Every job works on a state that is larger than its budget, and gives what it gives without one."""

import re
import shutil
import unittest
from functools import partial

from harness.program import binary, eventually, fetch, request, sandbox, text_of
from harness.scene import Network, Scene, set_timing

from tintype import Approve, ChangeValidator, CreateSpace, Put, SecretKey, Transaction
from tintype.entries import record_key

# They take about 1.5 MB.
ENTRIES, BUDGET = 5000, "--state-memory 1MB"
HOUR_MS = 3_600_000


def metric(program, node, name):
    return float(re.search(rf"(?m)^tintype_state_{name} (\S+)$", request(f"{program.url(node)}/metrics")[1])[1])


class LargerThanMemory(Scene):
    @classmethod
    def prepare(cls):
        program = cls.program
        program.start_testnet(f"--validators 1 --entries {ENTRIES} {BUDGET}")
        program("testnet add roomy --sync blocks --state-memory 1GB")
        cls.first = program("snapshot take")["height"]
        cls.records = {f"key{number:03}": f"value{number}" for number in range(150)}
        program.write("rows.json", [{"key": key, "value": value} for key, value in cls.records.items()])
        program("tx import generated rows.json --key-column key --value-column value --label rows --from alice --yes")
        cls.second = program("snapshot take")["height"]

    def assert_within_budget(self, node):
        self.assertGreater(metric(self.program, node, "scratch_bytes"), 1_000_000)
        self.assertLess(metric(self.program, node, "cache_bytes"), 1_000_000)
        self.assertEqual(metric(self.program, node, "pieces_borrowed_total"), 0)

    def test_a_node_answers_like_one_without_a_budget(self):
        at = f"--height {self.second}"
        for line in (
            f"query record generated key007 {at}",
            f"query space generated --limit 300 {at}",
            f"query space generated --reverse --limit 10 {at}",
            f"query space generated --from-key 8 --limit 10 {at}",
            f"query space generated --prefix key01 {at}",
            f"snapshot diff {self.first} {self.second}",
        ):
            with self.subTest(line):
                small, roomy = (self.program(f"{line} --node {node}") for node in ("node0", "roomy"))
                self.assertEqual(small | {"node": None}, roomy | {"node": None})
        manifests = {self.program(f"snapshot show {self.second} --node {n}")["manifest"] for n in ("node0", "roomy")}
        self.assertEqual(len(manifests), 1)
        self.assert_within_budget("testnet/node0")
        self.assertEqual(metric(self.program, "testnet/roomy", "scratch_writes_total"), 0)

    def test_a_node_says_once_that_its_budget_is_too_small_and_which_is_enough(self):
        def advice(node):
            return re.findall(r"at least (\d+MiB)", (self.program.folder / f"testnet/{node}/node.log").read_text())

        self.program("testnet add tiny --sync snapshot --state-memory 20KB")
        self.assertEqual(eventually("it warns", lambda: advice("tiny")), ["1MiB"])
        self.assertEqual(advice("node0") + advice("roomy"), [])

    def test_a_list_of_differences_ends_at_the_budget_and_says_so(self):
        line = f"snapshot diff {self.first} {self.second} --node node0"
        whole, cut = self.program(line), self.program(f"{line} --state-memory 20KB")
        listed = len(cut["entries"])
        self.assertLess(listed, len(self.records))
        self.assertEqual(cut["entries"], whole["entries"][:listed])
        self.assertEqual((cut["added"], cut["left_off"]), (whole["added"], len(whole["entries"]) - listed))

    def test_a_part_of_a_whole_space_is_what_the_sorted_keys_give(self):
        space = f"query space generated --height {self.second}"
        for part in ("--limit 3 --reverse", "--limit 1100 --reverse", "--prefix key01", "--from-key 8 --limit 1001"):
            whole, found = self.program(f"{space} {part} --all"), self.program(f"{space} {part}")
            self.assertTrue(whole == found | {"complete": True}, part)
        self.assertRegex(text_of(self.program, f"{space} --all --limit 1001"), r"(?s)records +1,001\n.*There are more")

    def test_a_list_finds_its_few_records_among_many(self):
        self.program.write("more.json", [{"key": f"key{number:03}", "value": "new"} for number in range(100, 170)])
        line = "tx import generated more.json --key-column key --label more --from alice --dry-run"
        self.assertEqual(self.program(line)["summary"]["new_records"], 20)

    def assert_serves(self, node):
        self.assertEqual(self.query(f"record generated key007 --node {node}", "testnet")["value"], "value7")
        self.assert_within_budget(f"testnet/{node}")

    def test_nodes_join_follow_a_space_and_start_again(self):
        for node, options in (("joined", "--sync snapshot"), ("follower", "--space generated")):
            self.program(f"testnet add {node} {options} {BUDGET}")
            self.assert_serves(node)
            self.program(f"testnet kill {node}")
            self.program(f"testnet start {node}")
            eventually("it serves", partial(self.program, f"query space generated --node {node}"))
            self.assert_serves(node)
        log = self.program.folder / "testnet/joined/node.log"
        self.assertNotIn("filling the scratch file", log.read_text())
        self.program("testnet resync joined")
        self.assertIn("filling the scratch file", log.read_text())

    def test_commands_restore_verify_and_mirror(self):
        self.program(f"snapshot export {self.second} archive {BUDGET}")
        self.program("testnet down")
        self.restore(f"archive {BUDGET}", "restored")
        self.program("testnet --detach")
        self.assertEqual(self.query("record generated key149", "restored")["value"], "value149")
        self.assert_within_budget("restored/node0")
        self.assert_has(self.program(f"verify ledger node0 {BUDGET}"), ok=True)
        self.program(f"mirror ledger.sqlite --once {BUDGET}")
        self.assert_has(self.program(f"mirror verify ledger.sqlite {BUDGET}"), ok=True, complete=True)

    def test_a_command_without_a_scratch_file_says_so(self):
        self.program(f"snapshot export {self.second} other")
        self.program.env["TMPDIR"] = "missing"
        self.addCleanup(self.program.env.pop, "TMPDIR")
        for line in ("verify ledger node0", "mirror none.sqlite --once --allow-incomplete --from other"):
            error = self.program(f"{line} {BUDGET}", 1)["error"]
            self.assertEqual(error["code"], "disk_error")
            self.assertIn("scratch file in missing", error["message"])
            self.program(line)


class BarelyFits(unittest.TestCase):
    def test_an_old_state_that_a_client_reads_moves_to_disk_if_the_budget_has_no_room(self):
        with sandbox(binary()) as program:
            program.start_testnet(f"--validators 1 --entries {ENTRIES} --state-memory 18MB")
            program("testnet add roomy --sync blocks --state-memory 1GB")
            old = program("tx put generated key old --from alice")
            program.reach("testnet/roomy", old["height"])
            line = f"query space generated --all --height {old['height']}"
            before = program(f"{line} --node node0")["records"]
            # The first page makes a node keep the state.
            program.get("testnet/roomy", f"v1/spaces/generated/records?limit=1&height={old['height']}")
            self.assertEqual(metric(program, "testnet/node0", "scratch_bytes"), 0)

            alice, chain = SecretKey.load(program.folder / "testnet/keys/alice"), program.status("testnet/node0")
            url = f"{program.url('testnet/node0')}/v1/transactions?wait=30"
            # A node keeps 64 recent states. The first blocks after the old one copy most of its tree.
            for nonce in range(1, 85):
                keys = [b"key", *(b"%d-%d" % (nonce, number) for number in range(60 if nonce < 15 else 0))]
                puts = tuple(Put("generated", key, b"new") for key in keys)
                tx = Transaction.sign(alice, chain["chain_id"], nonce, chain["height"] + 500, puts)
                height = fetch(url, {"transaction": tx.encoded.hex()})["height"]
            program.reach("testnet/roomy", height)
            eventually("the old state is on disk", lambda: metric(program, "testnet/node0", "scratch_bytes") > 10**6)
            for node in ("node0", "roomy"):
                self.assertTrue(program(f"{line} --node {node}")["records"] == before, node)
            self.assertEqual(metric(program, "testnet/node0", "pieces_borrowed_total"), 0)
            self.assertEqual(metric(program, "testnet/roomy", "scratch_writes_total"), 0)


class Prefetch(unittest.TestCase):
    def test_nodes_read_the_keys_of_a_transaction_before_a_block_can_take_it(self):
        with sandbox(binary()) as program:
            program.start_testnet(f"--validators 1 --entries {2 * ENTRIES} --snapshot-interval 10000 {BUDGET}")
            program("tx parameter operations_max 1280 transaction_bytes_max 1000000")
            for node in ("node1", "node2"):
                program(f"testnet add --sync blocks {BUDGET}")
                eventually("its keys are sorted", partial(program, f"query space generated --reverse --node {node}"))
            # Without the validator, nobody executes it.
            program("testnet stop node0")
            nodes = ("testnet/node1", "testnet/node2")
            before = {node: metric(program, node, "scratch_reads_total") for node in nodes}
            alice, status = SecretKey.load(program.folder / "testnet/keys/alice"), program.status(nodes[0])
            puts = tuple(Put("generated", b"key%d" % number, b"new") for number in range(1280))
            waiting = Transaction.sign(alice, status["chain_id"], 0, status["height"] + 500, puts)
            answer = request(f"{program.url(nodes[0])}/v1/transactions", {"transaction": waiting.encoded.hex()})
            self.assertIn('"pending"', answer[1])

            def have_read():
                # The metric has only the reads that a prefetch waits for, which is one in 16.
                return all(metric(program, node, "scratch_reads_total") > before[node] + 20 for node in nodes)

            eventually("both nodes have read them", have_read)


class Restart(unittest.TestCase):
    def test_a_start_fills_the_scratch_file_only_if_it_lacks_the_newest_snapshot(self):
        with sandbox(binary()) as program:
            program.start_testnet(f"--validators 1 --entries {ENTRIES} {BUDGET}")
            node, sent = program.folder / "testnet/node0", {}

            def fillings_after_a_kill(change=lambda: None):
                key = f"key{len(sent)}"
                sent[key] = f"of {key}"
                program(f"tx put generated {key} '{sent[key]}' --from alice")
                program("testnet kill node0")
                change()
                program("testnet start node0")
                records = eventually("it serves", lambda: program("query space generated --all"))["records"]
                self.assertEqual(len(records), ENTRIES + len(sent))
                self.assertEqual({one["key"]: one["value"] for one in records if one["key"] in sent}, sent)
                return (node / "node.log").read_text().count("filling the scratch file")

            for _ in range(2):
                program("snapshot take")
                self.assertEqual([fillings_after_a_kill(), fillings_after_a_kill()], [0, 0])
                self.assertLess(metric(program, "testnet/node0", "scratch_writes_total"), 20)
                self.assertEqual(len(list((node / "scratch").iterdir())), 2)
            self.assertEqual(fillings_after_a_kill(lambda: shutil.rmtree(node / "scratch")), 1)
            self.assertEqual(fillings_after_a_kill(), 1)
            settings = node / "tintype.toml"
            roomy = re.sub(r"(?m)^memory = .*", 'memory = "1GB"', settings.read_text())
            self.assertEqual(fillings_after_a_kill(lambda: settings.write_text(roomy)), 1)
            self.assertEqual(list((node / "scratch").iterdir()), [])
            program("testnet kill node0")
            (node / "scratch").rmdir()
            (node / "scratch").symlink_to("missing")
            self.assertIn("a link that leads nowhere", program("testnet start node0", 1)["error"]["message"])

    def test_a_chain_that_stopped_at_a_snapshot_between_two_steps_finishes_the_transaction(self):
        """A second validator never runs, and its first turn holds up the chain after the first step."""
        with sandbox(binary()) as program:
            parameters = {"operations_max": 2000, "transaction_bytes_max": 1_000_000, "entry_deposit": 0}
            net = Network(program, {"a": 9}, idle_ms=HOUR_MS, **parameters)
            large = {"protocol_version": 10, "generated": {"seed": 0, "count": 100_000}}
            program.write("a/genesis.json", program.read(net.genesis) | large)
            set_timing(program, "a", propose_timeout_ms=HOUR_MS)
            net.running["a"] = program.start_node("a", BUDGET)
            program.reach("a", 0)
            net.chain = program.status("a")["chain_id"]
            # The next block has the approval, and the one after it the step.
            height = net.commit("a", net.sign("alice", CreateSpace("notes"))) + 2
            # The validators take turns in the order of their addresses.
            keys, must_be_first = iter(SecretKey.create, None), (height + 1) % 2 == 0
            absent = next(key for key in keys if (key.address < net.keys["a"].address) == must_be_first)
            self.assertEqual(net.commit("a", net.sign("a", Approve(ChangeValidator(absent.public_key, 1)))), height - 1)
            long = net.sign("alice", *(Put("notes", b"key%d" % number, b"new") for number in range(2000)))
            net.send("a", [long])
            program.reach("a", height)
            self.assertIn('"step"', request(f"{program.url('a')}/v1/blocks/{height}?details=true")[1])
            self.assertEqual(program("snapshot take --local --dir a")["height"], height)

            net.kill("a")
            set_timing(program, "a", propose_timeout_ms=50)
            net.start("a")
            self.assertIn("recovered the long", (program.folder / "a/node.log").read_text())
            self.assertGreater(net.block_of("a", long), height)
            self.assertEqual(program("query record notes key1999 --dir a")["value"], "new")


class Protocol10(unittest.TestCase):
    def test_doctor_tells_only_a_large_chain_what_the_upgrade_gains_and_that_is_true(self):
        def advice(program):
            return [check["help"] for check in program("doctor")["checks"] if check["what"] == "protocol"]

        def has_steps(program):
            height = program("tx batch puts.json")["height"]
            return '"step"' in request(f"{program.url('testnet/node0')}/v1/blocks/{height - 1}?details=true")[1]

        with sandbox(binary()) as program:
            program.start_testnet("--validators 1 --protocol 10")
            program("snapshot take")
            self.assertEqual(advice(program), [])
        with sandbox(binary()) as program:
            program.start_testnet("--validators 1 --protocol 10 --entries 100000")
            program("tx parameter operations_max 2000")
            puts = [{"kind": "put", "space": "generated", "key": f"key{n}", "value": "new"} for n in range(2000)]
            program.write("puts.json", puts)
            self.assertTrue(has_steps(program))
            program("snapshot take")
            [line] = advice(program)
            program("testnet stop node0")
            self.assertEqual(advice(program), [line])
            program("testnet start node0")
            program(re.search("`tintype (.*)`", line)[1])
            self.assertFalse(has_steps(program))
            self.assertEqual(advice(program), [])


class FailingDisk(unittest.TestCase):
    def test_a_damaged_scratch_file_ends_the_node_and_loses_nothing(self):
        with sandbox(binary()) as program:
            program.start_testnet(f"--validators 1 --entries {ENTRIES} {BUDGET}")
            program("snapshot take")
            before = program("query space generated --limit 1000")["records"]
            scratch = program.folder / "testnet/node0/scratch/pieces"
            with scratch.open("r+b") as file:
                file.write(bytes(scratch.stat().st_size))
            self.assertNotEqual(program.run("query space generated --all")[0], 0)
            self.assertIn("scratch file", (program.folder / "testnet/node0/node.log").read_text())
            eventually("it starts again", lambda: program("testnet start node0"))
            self.assertEqual(program("query space generated --limit 1000")["records"], before)

    def test_a_block_notices_a_wrong_piece_of_an_earlier_run_and_a_restart_repairs_it(self):
        with sandbox(binary()) as program:
            program.start_testnet(f"--validators 1 --entries 100000 --snapshot-interval 10000 {BUDGET}")
            program("tx parameter operations_max 256")
            program("tx put generated last old --from alice")
            program("snapshot take")
            program(f"testnet add --sync snapshot {BUDGET}")
            height = program("snapshot take")["height"]
            eventually("both have it", lambda: program(f"snapshot show {height} --node node1"))
            # Sorting the keys after a start would audit all pieces.
            eventually("its keys are sorted", (program.folder / "testnet/node1/snapshots/key-order/spaces-1").exists)

            def spoil(node):
                program(f"testnet stop {node}")
                file = program.folder / f"testnet/{node}/scratch/pieces"
                place = record_key("generated", b"last").place
                # These bits keep the checksum, like bytes that were wrong before they were written.
                wrong = (int.from_bytes(place, "big") ^ 0x410671DB01).to_bytes(32, "big")
                file.write_bytes(file.read_bytes().replace(place, wrong))

            def assert_repaired(node):
                eventually("it starts again", lambda: program(f"testnet start {node}"))
                record = partial(program, f"query record generated last --node {node}")
                eventually("it has the new value", lambda: record()["value"] == "new")

            spoil("node1")
            program("testnet start node1")
            keys = [*map(str, range(200)), "last"]
            program.write("puts.json", [{"kind": "put", "space": "generated", "key": k, "value": "new"} for k in keys])
            program("tx batch puts.json --node node0")
            log = program.folder / "testnet/node1/node.log"
            eventually("it has noticed", lambda: "do not match their hash" in log.read_text())
            assert_repaired("node1")

            spoil("node0")
            self.assertIn("do not match their hash", program("testnet start node0", 1)["error"]["message"])
            assert_repaired("node0")
