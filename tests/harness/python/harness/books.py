"""What the tests of statements, lists and the mirror share: a testnet, and lists with known sums."""

import csv
import hashlib
import io
import json
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from harness.program import Program, eventually, fetch
from harness.scene import LAST_VALID, Scene
from tintype import SecretKey, Transaction, Transfer

Payments = list[tuple[str, int]]


def address(name: object) -> str:
    return hashlib.sha256(str(name).encode()).hexdigest()


def payments(stem: str, count: int) -> Payments:
    """Each fifth row pays the account of the row before it again."""
    return [(address((stem, row - (row % 5 == 4))), 1 + row % 7) for row in range(count)]


def sums(rows: Payments) -> dict[str, int]:
    total: Counter[str] = Counter()
    for to, amount in rows:
        total[to] += amount
    return dict(total)


def transfer_in_each_block(program: Program, sender: str, count: int) -> int:
    """Pays bob 1 in so many blocks of the testnet, without the cost of commands. Returns the last height."""
    key, bob = (SecretKey.load(program.folder / "testnet/keys" / name) for name in (sender, "bob"))
    url, chain = program.url("testnet/node0"), program.status("testnet/node0")["chain_id"]
    first = fetch(f"{url}/v1/accounts/{key.address}")["next_nonce"]
    for nonce in range(first, first + count):
        signed = Transaction.sign(key, chain, nonce, LAST_VALID, (Transfer(bob.address, 1),))
        [answer] = fetch(f"{url}/v1/transactions?wait=30", [signed.encoded.hex()])
        assert answer["status"] == "committed", answer
    return int(answer["height"])


class Books(Scene):
    def save(self, name: str, rows: Iterable[Sequence[Any]], header: str = "to,amount") -> str:
        text = io.StringIO()
        csv.writer(text).writerows([header.split(","), *rows])
        (self.program.folder / name).write_text(text.getvalue())
        return name

    def pay(self, text: str, options: str = "--label tried --dry-run", exit_code: int = 0) -> Any:
        (self.program.folder / "list.csv").write_text(text)
        return self.program(f"tx pay list.csv {options}", exit_code)

    def balance(self, account: str) -> int:
        return int(self.program(f"query account {account}")["balance"])

    def edit_marker(self, label: str, new_label: str, *dropped: str) -> None:
        """Begins a list of alice as a release did whose markers lack a fingerprint and these fields."""
        space = f"labels-{self.address_of('alice'):.32}"
        marker = json.loads(self.program(f"query record {space} list/{label}")["value"])
        del marker["fingerprint"]
        marker["reading"] = {name: value for name, value in marker["reading"].items() if name not in dropped}
        self.program.write("marker.json", marker)
        self.program(f"tx put {space} list/{new_label} --value-file marker.json")

    def balances(self, options: str = "") -> dict[str, int]:
        return {one["address"]: one["balance"] for one in self.program(f"query accounts {options}")["accounts"]}

    def assert_paid(self, rows: Payments, options: str = "") -> None:
        def with_all_payments() -> dict[str, int] | None:
            found = self.balances(options)
            return found if all(found.get(to, 0) >= total for to, total in sums(rows).items()) else None

        found = eventually("a node has all payments", with_all_payments)
        self.assertEqual({to: found.get(to) for to in sums(rows)}, sums(rows))

    def address_of(self, name: str) -> str:
        return str(self.program(f"keys show {name}")["address"])

    def mirror(self, arguments: str, exit_code: int = 0) -> Any:
        return self.program(f"mirror {arguments} --once --allow-incomplete", exit_code)
