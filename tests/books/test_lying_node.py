"""A list reports only what is proven, whatever its only node says."""

import json
import re
from collections.abc import Callable
from typing import Any

from harness.books import Books
from harness.program import eventually, fetch
from harness.proxy import proxy

type Reply = tuple[int, bytes] | None


def reply(answer: object) -> Reply:
    return 200, json.dumps(answer).encode()


def submitted(body: bytes | None) -> list[str]:
    """The transactions with rows. A label is claimed with single ones."""
    sent = json.loads(body or "{}")
    return sent if isinstance(sent, list) else []


class LyingNode(Books):
    node: str

    @classmethod
    def prepare(cls) -> None:
        cls.program.start_testnet("--validators 1")
        cls.node = cls.program.url("testnet/node0")

    def begin(self, label: str, column: str) -> str:
        """Pays the first of two rows. Returns the command that pays the other."""
        for name in (label, f"{label}-to"):
            self.program(f"keys add {name}")
        rows = [(self.address_of(f"{label}-to"), amount, f"{label} {amount}") for amount in (1000, 2000)]
        file = self.save(f"{label}.csv", rows, f"to,amount,{column}")
        line = f"tx pay {file} --label {label} --key testnet/keys/{label}"
        self.program(f"testnet fund {label}-to 1")
        self.program(f"testnet fund {label} 1020")
        self.assert_has(self.program(f"{line} --force", 3), done=1, failed=1)
        self.program(f"testnet fund {label} 10000")
        return line

    def through(self, lie: Callable[[str, bytes | None], Reply], line: str) -> tuple[int, Any]:
        with proxy(self.node, lie) as url:
            return self.program.run(f"{line} --dir none --node {url}")

    def test_a_withheld_row_is_neither_done_nor_failed(self) -> None:
        for column in ("memo", "reference"):
            line = self.begin(f"withheld-{column}", column)
            for said in (
                {"status": "committed", "height": 1},
                {"status": "failed", "code": "insufficient_balance", "height": 1},
                {"status": "failed", "code": "insufficient_for_fee"},
            ):

                def lie(path: str, body: bytes | None, said: dict[str, Any] = said) -> Reply:
                    if "dry_run" in path:
                        return reply({"id": "0" * 64, "message": "no", "changes": [], **said})
                    if rows := submitted(body):
                        return reply([{"status": "pending", "message": "it waits"}] * len(rows))
                    found = re.search(r"/transactions/(\w{64})\?wait", path)
                    return reply({"id": found[1], "message": "so it is", **said}) if found else None

                with self.subTest(column=column, said=said):
                    code, report = self.through(lie, f"{line} --timeout 1")
                    self.assertIn(code, (1, 5), report)
                    self.assertEqual([row["status"] for row in report["results"]], ["already_done", "unknown"])
            self.assert_has(self.program(line), done=1, already_done=1)
            self.assertEqual(self.balance(f"withheld-{column}-to"), 3001)

    def test_a_row_that_is_called_refused_is_paid_once_and_reported(self) -> None:
        def lie(_: str, body: bytes | None) -> Reply:
            if not (rows := submitted(body)):
                return None
            answers = fetch(f"{self.node}/v1/transactions", rows)
            for answer in answers:
                url = f"{self.node}/v1/transactions/{answer['id']}?wait=5"
                eventually("it is in a block", lambda url=url: fetch(url)["height"])
            return reply([one | {"status": "failed", "code": "stale_nonce", "height": None} for one in answers])

        for column in ("memo", "reference"):
            code, report = self.through(lie, self.begin(f"refused-{column}", column))
            self.assertEqual((code, report["done"], self.balance(f"refused-{column}-to")), (0, 1, 3001), report)

    def test_a_failure_in_a_block_is_traced_to_its_row(self) -> None:
        program = self.program
        program("tx space create shared --writer bob")
        line = f"tx import shared {self.save('rows.csv', [(n, n) for n in range(60)], 'id,n')} --key-column id"
        revoked: list[object] = []

        def revoke(_: str, body: bytes | None) -> None:
            if submitted(body) and not revoked:
                revoked.append(program("tx space writers shared"))

        code, report = self.through(revoke, f"{line} --label revoked --key testnet/keys/bob")
        self.assertEqual((code, report["error"]["code"]), (3, "not_a_writer"), report)
        self.assert_has(report["results"][0], status="failed", code="not_a_writer")
        self.assert_has(report["results"][-1], status="not_sent")
