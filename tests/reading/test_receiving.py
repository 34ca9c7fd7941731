"""The command line reports each incoming payment once, verified, and can continue from any position."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import islice
from threading import Timer
from typing import Any

from harness.program import HTTP, TIMEOUT_SECONDS, eventually, request, stop
from harness.proxy import proxy
from harness.scene import PAY, PAYEE, Network, Scene
from test_reading import unhurry

import tintype
from tintype import Transfer, memo
from tintype.meaning import text_put

MEMO = "rent\u2028May\u2029"


def payer() -> bytes:
    """A module whose method `pay` pays its caller 1, and then 2."""
    imports = b"\x02\x07tintype\x06caller\x00\x00\x07tintype\x03pay\x00\x01"
    # caller(0); pay(0, 1); pay(0, 2)
    body = bytes.fromhex("00 4100 1000 4100 4201 1001 4100 4202 1001 0b")
    sections = {
        1: bytes.fromhex("03 60017f00 60027f7e00 600000"),
        2: imports,
        3: b"\x01\x02",
        5: b"\x01\x00\x01",
        7: b"\x02\x06memory\x02\x00\x03pay\x00\x02",
        10: bytes([1, len(body)]) + body,
    }
    return b"\0asm\1\0\0\0" + b"".join(bytes([kind, len(content)]) + content for kind, content in sections.items())


class Streams(Scene):
    def lines(self, options: str) -> Iterator[Any]:
        process = self.program.spawn(f"events {options}")
        self.addCleanup(stop, process)
        # A stream that lacks a line would otherwise keep the test waiting for ever.
        timer = Timer(TIMEOUT_SECONDS, process.kill)
        timer.start()
        self.addCleanup(timer.cancel)
        return map(json.loads, process.stdout or ())


class Payments(Streams):
    """One block has a batch, a failed transfer, a transfer to oneself, and two calls that pay."""

    net: Network
    url: str
    bob: str
    height: int
    batch: str
    event: Any

    @classmethod
    def prepare(cls) -> None:
        net = cls.net = Network(cls.program, {"a": 1})
        unhurry(cls.program, "a")
        net.start("a")
        cls.url, bob = cls.program.url("a"), net.keys["bob"].address
        net.commit("a", net.sign("alice", tintype.deploy("payer", payer())))
        rows = (Transfer(bob, 5), memo(MEMO), PAY, Transfer(bob, 0), Transfer(bob, 7))
        batch = net.sign("alice", *rows, text_put(tintype.Reference("INV-1")))
        calls = [net.sign("bob", tintype.call("payer", "pay", amount=4)) for _ in range(2)]
        sent = [batch, net.sign("carol", Transfer(bob, 10**9)), *calls, net.sign("bob", Transfer(bob, 9))]
        # The only validator gets the transactions of one request at once, and so proposes them together.
        net.send("a", sent)
        [cls.height] = {net.block_of("a", one) for one in sent}
        cls.bob, cls.batch = bob, batch.id
        net.commit("a", net.sign("dave", Transfer(bob, 11)))
        cls.event = json.loads(cls.first_data(f"from={cls.height}&account={bob}&proof=true"))

    @classmethod
    def first_data(cls, query: str) -> bytes:
        with HTTP.open(f"{cls.url}/v1/events?{query}", timeout=TIMEOUT_SECONDS) as stream:
            return bytes(next(line[5:] for line in stream if line.startswith(b"data:")))

    def payments(self, options: str = "", start: str = "") -> list[Any]:
        """All lines up to the last payment or an error, except those of positions."""
        found = []
        for line in self.lines(f"--payments --account {self.bob} {start or f'--from {self.height}'} {options}"):
            found += [line] if line.get("kind") != "position" else []
            if "error" in line or line.get("amount") == 11:
                break
        return found

    @contextmanager
    def lying(self, change: Callable[[Any], Any], event: Any = None) -> Iterator[str]:
        """A node that sends only the changed event."""
        changed = json.loads(json.dumps(event or self.event))
        change(changed)
        stream = f"data: {json.dumps(changed, ensure_ascii=False)}\n\n".encode()
        with proxy(self.url, lambda path, _: (200, stream) if "/events" in path else None) as url:
            yield url

    def test_each_payment_comes_once_from_any_position(self) -> None:
        payments = self.payments("--dir a")
        alice, program = self.net.keys["alice"].address, tintype.program_address("payer")
        of_batch = [one for one in payments if one["id"] == self.batch]
        self.assertEqual([(one["amount"], one["memo"]) for one in of_batch], [(5, MEMO), (7, None)])
        reference = self.query(f"tx {self.batch}", "a")["reference"]
        for one in of_batch:
            self.assert_has(one, kind="transfer", reference=reference, verified=True, **{"from": alice})
        payouts = [(one["from"], one["amount"], one["verified"]) for one in payments if one["kind"] == "payout"]
        self.assertEqual((payouts, len(payments)), ([(program, 3, False)] * 2, 5))
        for done, one in enumerate(payments[:-1], 1):
            self.assertEqual(self.payments("--dir a", f"--after {one['position']}"), payments[done:])
        to_program = self.lines(f"--payments --account {program} --from {self.height} --dir a")
        self.assertEqual([(one["amount"], one["verified"]) for one in islice(to_program, 2)], [(4, True)] * 2)

    def test_a_stream_that_begins_now_reports_its_position_before_any_event(self) -> None:
        with self.lying(lambda event: event.update(height="x")) as url:
            first = next(self.lines(f"--payments --account {self.bob} --dir a --node {url}"))
        self.assertEqual(first.get("kind"), "position", first)

    def test_the_position_of_a_payment_repeats_its_block(self) -> None:
        position = f"{self.event['position']}:0:0"
        self.assert_has(json.loads(self.first_data(f"after={position}")), position=self.event["position"])
        self.assert_has(next(self.lines(f"--after {position} --dir a")), height=self.height, verified=True)
        other = position.replace(self.event["hash"], "07" * 32)
        self.assertEqual(request(f"{self.url}/v1/events?after={other}")[0], 409)
        self.assert_fails(f"events --after {other} --dir a", 4, "chain_went_back")
        self.assertEqual(request(f"{self.url}/v1/events?after={self.event['position']}:0")[0], 400)

    def test_the_node_escapes_line_breaks_and_sends_each_page_once(self) -> None:
        self.assertEqual(len(self.first_data(f"from={self.height}&details=true").decode().splitlines()), 1)
        pages = [one["inclusion"].get("receipt_page") for one in self.event["details"]]
        self.assertEqual([bool(page["transaction"]) for page in pages if page], [True, False])

    def test_what_has_no_proof_is_marked(self) -> None:
        event = next(self.lines(f"--account {self.bob} --from {self.height} --dir a"))
        marks = {one["verified"] for detail in event["details"] for one in detail["movements"]}
        self.assertEqual((event["verified"], marks), (True, {False}))
        lines = self.program(f"query statement {self.bob} --dir a")["lines"]
        self.assertEqual({line["verified"] for line in lines}, {False})

    def test_payments_need_a_root_of_trust(self) -> None:
        place = f"--dir nothing --node {self.url}"
        self.assertEqual(self.payments(place)[0]["error"]["code"], "unverified")
        self.assertEqual([one["verified"] for one in self.payments(f"{place} --unverified")], [False] * 5)
        self.assert_has(next(self.lines(f"--from {self.height} {place}")), height=self.height, verified=False)

    def test_an_event_without_a_proof_is_marked_if_it_is_accepted(self) -> None:
        with self.lying(lambda event: event.pop("header")) as url:
            place = f"--dir a --node {url} --unverified"
            lines = self.lines(f"--payments --account {self.bob} --from {self.height} {place}")
            self.assert_has(next(lines), verified=False)

    def test_a_lying_node_is_an_error_or_is_passed_over(self) -> None:
        def detail(event: Any, has_receipt: bool = False) -> Any:
            return next(one for one in event["details"] if ("receipt" in one) == has_receipt)

        def repeat(event: Any) -> None:
            event["details"].append(event["details"][-1])
            event["transaction_ids"].append(event["transaction_ids"][-1])

        block = json.loads(self.first_data(f"from={self.height}&details=true&proof=true"))
        [failed] = (one for one in block["details"] if one["outcome"] != "applied")
        as_applied = failed | {"outcome": "applied", "inclusion": failed["inclusion"] | {"outcome": "applied"}}
        truth = self.payments("--dir a")
        lies: list[tuple[str, Callable[[Any], Any]]] = [
            ("verification_failed", repeat),
            ("verification_failed", lambda event: event.update(details=[failed], transaction_ids=[failed["id"]])),
            ("verification_failed", lambda event: event.update(details=[as_applied], transaction_ids=[failed["id"]])),
            ("verification_failed", lambda event: detail(event)["operations"][0].update(amount=500)),
            ("verification_failed", lambda event: event.update(time=1)),
            ("verification_failed", lambda event: event.pop("details")),
            ("verification_failed", lambda event: event["certificate"].update(signatures=[])),
            ("unverified", lambda event: event.pop("header")),
            ("unverified", lambda event: detail(event).pop("inclusion")),
            ("unverified", lambda event: [one["inclusion"].pop("receipt_page", 0) for one in event["details"]]),
            ("incomplete", lambda event: detail(event, True).pop("movements")),
            ("bad_answer", lambda event: event.update(height="x")),
        ]
        for number, (code, change) in enumerate(lies):
            with self.subTest(number), self.lying(change) as url:
                [failure] = self.payments(f"--dir a --node {url}")
                self.assertEqual(failure["error"]["code"], code, failure)
                self.assertEqual(self.payments(f"--dir a --node {url} --node {self.url}"), truth)

    def test_facts_come_from_the_signed_bytes(self) -> None:
        def relabel(event: Any) -> None:
            event["position"] = f"1:{'07' * 32}:1"
            for one in event["details"]:
                one.update(reference="LIE", memo="LIE")

        with self.lying(relabel) as url:
            found = self.lines(f"--payments --account {self.bob} --from {self.height} --dir a --node {url}")
            self.assertEqual(list(islice(found, 4)), self.payments("--dir a")[:4])

    def test_a_stream_without_a_filter_is_complete(self) -> None:
        event = json.loads(self.first_data(f"from={self.height}&proof=true"))
        cases: list[tuple[int, Callable[[Any], Any]]] = [
            (self.height, lambda event: event["transaction_ids"].reverse()),
            (self.height - 1, lambda _: None),
        ]
        for start, change in cases:
            with self.lying(change, event) as url:
                self.assert_fails(f"events --from {start} --dir a --node {url}", 4, "verification_failed")


class QuietAccount(Streams):
    def test_it_continues_after_its_last_payment_was_pruned(self) -> None:
        program = self.program
        net = Network(program, {"a": 1}, snapshot_interval=10)
        program.configure("a", "keep = 100", "keep = 2")
        program.configure("a", "[snapshots]", "[ledger]\nkeep_blocks = 20\n\n[snapshots]")
        net.start("a")
        paid = net.commit("a", net.sign("alice", PAY))
        lines = self.lines(f"--payments --account {PAYEE} --from {paid} --dir a")
        first = next(lines)
        self.assert_has(first, amount=1, height=paid)
        eventually("its block is pruned", lambda: net.get("a", "status")["earliest_block"] > paid + 1)
        self.assert_fails(f"events --payments --account {PAYEE} --after {first['position']} --dir a", 3, "pruned")

        # The stream has run all the time, so it has a position that the node has not pruned.
        stopped_at = net.height("a")
        position = next(line["position"] for line in lines if int(line["position"].split(":")[0]) >= stopped_at)
        again = self.lines(f"--payments --account {PAYEE} --after {position} --dir a")
        second = net.sign("alice", PAY)
        net.commit("a", second)
        self.assert_has(next(line for line in again if line.get("kind") != "position"), id=second.id, verified=True)
