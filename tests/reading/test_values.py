"""A number stays that number, and no legal value ends a command."""

import json
import os

from harness.program import eventually, text_of
from harness.scene import Network, Scene
from test_reading import javascript, unhurry

import tintype
from tintype import CreateSpace, Put, TakeSnapshot

U64_MAX = 2**64 - 1
NUMBERS = [2**53 + 1, -(2**53) - 1, U64_MAX, 2**64, -(2**63) - 1, 2**128 - 1, -(2**127)]
# Strings of digits, and the name that the JavaScript client might use for large numbers.
VALUE = [*NUMBERS, str(2**64), {"$digits": str(2**64)}]


def echo():
    """A module whose method `echo` emits and returns its arguments."""

    def section(kind, content):
        return bytes([kind, len(content)]) + content

    names = (b"arguments", b"take", b"result", b"emit")
    imports = b"".join(b"\x07tintype" + bytes([len(name)]) + name + bytes([0, at]) for at, name in enumerate(names))
    # n = arguments(); take(1); result(1, n); emit(0, 1, 1, n). The first byte names the event.
    body = bytes.fromhex("01017f 1000 2100 4101 1001 4101 2000 1002 4100 4101 4101 2000 1003 0b")
    return b"\0asm\1\0\0\0" + b"".join(
        section(*one)
        for one in (
            (1, bytes.fromhex("05 6000017f 60017f00 60027f7f00 60047f7f7f7f00 600000")),
            (2, b"\x04" + imports),
            (3, b"\x01\x04"),
            (5, b"\x01\x00\x02"),
            (7, b"\x02\x06memory\x02\x00\x04echo\x00\x04"),
            (10, bytes([1, len(body)]) + body),
            (11, b"\x01\x00\x41\x00\x0b\x01e"),
        )
    )


class Values(Scene):
    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1})
        unhurry(cls.program, "a")
        net.start("a")
        cls.genesis = cls.program.folder / net.genesis
        cls.client = tintype.Client(cls.program.url("a"), trust=tintype.Genesis.load(cls.genesis))
        net.commit("a", net.sign("alice", tintype.deploy("echo", echo())))
        cls.call = net.sign("alice", tintype.call("echo", "echo", VALUE))
        cls.height = net.commit("a", cls.call)

    def snapshot(self):
        return self.net.snapshot_from("a", self.net.commit("a", self.net.sign("dave", TakeSnapshot())))

    def test_a_record_with_a_binary_key_is_queried_in_hex(self):
        self.net.commit("a", self.net.sign("alice", CreateSpace("binary"), Put("binary", b"\0/\xff", b"found")))
        record = self.program("query record binary 0x002fff --hex --proof --dir a")
        self.assertEqual((record["key_hex"], record["value"]), ("002fff", "found"))
        self.program.write("record.json", record)
        self.assertTrue(self.program(f"verify answer record.json --genesis {self.genesis}")["verified"])
        self.program("query record binary 0x002fff --dir a", 3)
        self.program("query record binary xyz --hex --dir a", 2)

    def test_a_queried_block_is_verified_offline_with_its_transactions(self):
        verify = f"verify answer block.json --genesis {self.genesis}"
        for option, not_proven in (("", ["movements", "fee"]), ("--proof", [])):
            block = self.program(f"query block {self.height} {option} --dir a")
            self.program.write("block.json", block)
            report = self.program(verify)
            self.assertTrue(report["verified"])
            self.assertEqual(report["not_proven"], not_proven)
        first, *rest = block["transactions_detail"]
        for details in ([first | {"nonce": first["nonce"] + 1}, *rest], [first, first, *rest], rest, [*rest, first]):
            self.program.write("block.json", block | {"transactions_detail": details})
            self.assert_fails(verify, 4, "verification_failed")

    def test_a_saved_transaction_proves_its_receipt(self) -> None:
        verify = f"verify answer call.json --genesis {self.genesis}"
        saved = self.program(f"query tx {self.call.id} --proof --dir a")
        self.program.write("call.json", saved | {"note": "paid"})
        self.assert_fails(verify, 4, "unchecked")
        report = self.program(f"{verify} --no-strict")
        self.assertEqual(report["proven"]["result"], saved["result"])
        self.assertIn("note", report["not_proven"])
        self.program.write("call.json", saved | {"result": 1})
        self.assert_fails(verify, 4, "verification_failed")

    def test_a_saved_absence_is_verified_after_a_change_of_the_validators(self) -> None:
        self.net.set_power("a", 2, ["a"], "a")
        self.program.write("absent.json", self.program("query space none --proof --dir a", 3))
        report = self.program(f"verify answer absent.json --genesis {self.genesis}")
        self.assertEqual(report["proven"], {"absent": {"kind": "space", "space": "none"}})

    def test_python_gives_integers_on_every_path(self):
        receipt, query = self.client.receipt(self.call.id), self.client.query("echo", "echo", VALUE)
        (streamed,) = next(self.client.events(start=self.height, space="echo")).receipts
        for answer in (receipt, query, streamed):
            self.assertEqual((answer.result, answer.events[0].data), (VALUE, VALUE))

    def test_javascript_gives_integers_on_every_path(self):
        body = f"""
            const given = callOf((await client.transaction('{self.call.id}')).operations[0]).arguments;
            const [streamed] = (await client.events({{ from: {self.height}, space: 'echo' }}).next()).value.receipts;
            const answers = [await client.receipt('{self.call.id}'), await client.query('echo', 'echo', given)];
            const all = [...answers, streamed].flatMap(({{ result, events }}) => [result, events[0].data]);
            const shown = (one) => (typeof one === 'bigint' ? `${{one}}n` : one);
            return [given, streamed.calls[0].result, ...all].map((list) => list.map(shown));"""
        expected = [f"{one}n" if one in NUMBERS else one for one in VALUE]
        self.assertEqual(javascript([self.program.url("a")], self.genesis, body), [expected] * 8)

    def test_commands_keep_their_json_and_show_the_number(self):
        given = f'[{2**64},"{2**64}"]'
        call = f"program call echo echo '{given}' --key a/key --dir a"
        for line in (f"program query echo echo '{given}' --dir a", f"{call} --dry-run", call):
            answer = self.program(line)
            self.assertEqual(answer["events"], [{"program": "echo", "name": "e", "data": [str(2**64)] * 2}])
            self.assert_has(answer, result=[str(2**64)] * 2, exact={"results": [given], "events": [given]})
            self.assertEqual(text_of(self.program, line).count(given), 2)

    def test_deeply_nested_results_are_read(self):
        given = "[" * 126 + "]" * 126
        call = self.program(f"program call echo echo '{given}' --key a/key --dir a")
        self.assertIn(given, text_of(self.program, f"query tx {call['id']} --dir a"))
        self.assertEqual(self.client.query("echo", "echo", json.loads(given)).result, json.loads(given))

    def wait_for_history(self, space, height):
        """The index of histories rests while the chain is busy."""
        path = f"spaces/{space}/transactions?limit=1"
        eventually("the history has the block", lambda: self.net.get("a", path)["to_height"] >= height)

    def test_the_largest_records_are_shown(self):
        net = self.net
        net.commit("a", net.sign("bob", CreateSpace("large", ())))
        before = self.snapshot()
        values = {b"\xff" * 256: b"\xff" * 65536, b"\x1b" * 256: b"\0" * 65536}
        values["é".encode() * 128] = "😀".encode() * 16384
        written = net.sign("bob", *(Put("large", key, value) for key, value in values.items()))
        height = net.commit("a", written)
        after = self.snapshot()
        self.wait_for_history("large", height)
        reads = ["query space large --limit 5", "query space large --all", f"query record large {'é' * 128}"]
        reads += ["query history --space large", f"query tx {written.id}", f"query block {height}"]
        for line in (*reads, f"snapshot diff {before} {after}"):
            with self.subTest(line[:30]):
                text = text_of(self.program, f"{line} --dir a")
                self.assertIn("😀" * 50, text)
                self.assertNotRegex(text, "[\0\x1b]")
        self.assertIn("ff" * 65536, text_of(self.program, f"{reads[0]} --dir a"))

    def test_a_history_of_large_transactions_comes_in_pages(self):
        """Its JSON has six bytes for a control character, so four transactions fill a page of 8 MiB."""
        net, puts = self.net, [Put("heavy", bytes([key]), b"\0" * 65000) for key in range(4)]
        net.commit("a", net.sign("carol", CreateSpace("heavy", ())))
        written = [net.sign("carol", *puts) for _ in range(9)]
        net.commit("a", *written)
        height = net.height("a")
        self.wait_for_history("heavy", height)
        line = f"query history --space heavy --key \1 --limit 100 --dir a --min-height {height}"
        first = self.program(line)
        self.assertLess(len(first["transactions"]), len(written))
        rows = text_of(self.program, f"{line} --csv --before {first['next']}").splitlines()[1:]
        ids = [one["id"] for one in first["transactions"]] + [row.split(",")[3] for row in rows]
        self.assertEqual(ids, [one.id for one in reversed(written)])

    def test_the_largest_heights_are_refused(self):
        reads = ["block {0}", "accounts --height {0}", "history --space echo --before {0}-4294967296"]
        lines = [f"query {read}" for read in reads] + ["snapshot show {0}", "picture diff {0} {0}"]
        for line in lines:
            self.program(f"{line.format(U64_MAX)} --dir a", 3)
        history = self.program(f"query history --space echo --before {U64_MAX}-4294967295 --dir a")
        self.assertEqual(history["missing"][-1]["to"], U64_MAX)

    def test_a_result_that_cannot_be_written_is_no_success(self):
        def exit_code(stdout):
            return self.program.execute("query accounts --dir a", stdout=stdout).returncode

        reader, writer = os.pipe()
        os.close(reader)
        with open(writer, "w") as closed, open("/dev/full", "w") as full:
            self.assertEqual((exit_code(closed), exit_code(full)), (0, 1))
