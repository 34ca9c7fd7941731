"""What users do with a chain, and the right answer to each job.

An answer is a pair: the number of items, and a value that depends on their contents, such as a sum.
A library's driver takes a job as a JSON object with the fields `name`, `url`, `count`, `account`
and `height`, and prints an object with the `answer`. The drivers are `python_jobs.py`,
`javascript_jobs.mjs` and `tests/src/bin/rust-user/jobs.rs`.
"""

import json
import re
import shlex
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from typing import Any

from harness.hosts import Host, Words
from harness.program import eventually
from workbench import Usage, Workbench

COMMAND_LINE, RUST, PYTHON, JAVASCRIPT = INTERFACES = "command line", "Rust", "Python", "JavaScript"
READS, CALLS, HISTORY_LENGTH, RANGE_LENGTH = 200, 20, 50, 1000
VALUE_BYTES = 48
WRONG_BYTES_PER_RECORD = 600

Answer = tuple[int, Any]
Reader = Callable[[Iterator[str]], Answer]
# The number of items, and what they took.
Outcome = tuple[int, Usage]


def document(answer_in: Callable[[Any], Answer]) -> Reader:
    def read(lines: Iterator[str]) -> Answer:
        found = json.loads("".join(lines))
        assert not found.get("error"), found["error"]
        return answer_in(found)

    return read


def count_and_sum(numbers: Iterable[int]) -> Answer:
    listed = list(numbers)
    return len(listed), sum(listed)


@dataclass
class User:
    """Uses a chain through one interface."""

    bench: Workbench
    interface: str
    program: Path
    # The command that a job's JSON is added to, by library.
    drivers: Mapping[str, Words]

    def times(self, count: int) -> int:
        """The command line would need a process for each repetition."""
        return 1 if self.interface == COMMAND_LINE else count

    def command(self, line: str) -> Words:
        return [self.program, *shlex.split(f"{line} {self.bench.nodes.options(self.bench.nodes.validators)}")]

    def run(self, words: Words, read: Reader, expected: Answer, host: Host | None = None) -> Outcome:
        answer, usage = self.bench.measure(words, read, host)
        assert answer == expected and answer[0], f"the answer is {answer}, and not {expected}"
        return answer[0], usage

    def ask(self, name: str, line: str, read: Reader, expected: Answer, account: str = "", height: int = 0) -> Outcome:
        """Runs the command `line`, or the job `name` of a library."""
        if self.interface == COMMAND_LINE:
            return self.run(self.command(line), read, expected)
        job = {"name": name, "url": self.bench.chain.url, "count": expected[0], "height": height}
        words = [*self.drivers[self.interface], json.dumps(job | {"account": account or self.bench.payee})]
        own_times = {}

        def answer_in(printed: Any) -> Answer:
            count, value = printed.pop("answer")
            own_times.update(printed)
            return count, value

        items, usage = self.run(words, document(answer_in), expected)
        return items, replace(usage, **own_times)


def balance(user: User) -> Outcome:
    read = document(lambda found: (1, found["balance"]))
    expected = user.times(READS), sum(user.bench.amounts)
    return user.ask("balance", f"--json query account {user.bench.payee}", read, expected)


def history(user: User) -> Outcome:
    trader = user.bench.trader
    oldest = user.bench.nodes.get(f"/v1/accounts/{trader}/transactions?limit={HISTORY_LENGTH}")["transactions"][-1]
    read = document(lambda found: (len(found["transactions"]), found["transactions"][-1]["id"]))
    line = f"--json query history {trader} --limit {HISTORY_LENGTH}"
    return user.ask("history", line, read, (HISTORY_LENGTH, oldest["id"]), trader)


def follow(user: User) -> Outcome:
    bench = user.bench

    def read(lines: Iterator[str]) -> Answer:
        seen = height = 0
        for line in lines:
            if block := re.match(r"block (\d+) by \S+ (\d+)", line.replace(",", "")):
                seen, height = seen + int(block[2]), int(block[1])
            if seen >= bench.transfers:
                break
        return seen, height

    # With --json, the command would ask for no details.
    return user.ask("follow", f"events --from {bench.first}", read, (bench.transfers, bench.last), height=bench.first)


def payments(user: User) -> Outcome:
    bench = user.bench

    def read(lines: Iterator[str]) -> Answer:
        amounts = (event["amount"] for event in map(json.loads, lines) if event["kind"] != "position")
        return count_and_sum(islice(amounts, len(bench.amounts)))

    line = f"--json events --payments --account {bench.payee} --from {bench.first}"
    return user.ask("payments", line, read, count_and_sum(bench.amounts), height=bench.first)


def statement(user: User) -> Outcome:
    read = document(lambda found: count_and_sum(line["amount"] for line in found["lines"]))
    return user.ask("statement", f"--json query statement {user.bench.payee}", read, count_and_sum(user.bench.amounts))


def space(user: User) -> Outcome:
    read = document(lambda found: count_and_sum(len(record["value_hex"]) // 2 for record in found["records"]))
    expected = user.bench.size, VALUE_BYTES * user.bench.size
    return user.ask("space", "--json query space generated --all", read, expected)


def key_range(user: User) -> Outcome:
    # This request also makes the node sort the keys, which the first interface would otherwise wait for.
    path = f"/v1/spaces/generated/range?limit={RANGE_LENGTH}"
    page = eventually("the keys are sorted", lambda: user.bench.nodes.get(path))
    read = document(lambda found: (len(found["records"]), found["records"][-1]["key_hex"]))
    line = f"--json query space generated --limit {RANGE_LENGTH}"
    return user.ask("range", line, read, (RANGE_LENGTH, page["records"][-1]["key_hex"]))


def counter(bench: Workbench) -> int:
    return int(bench.nodes("query record counter count")["value"])


def query(user: User) -> Outcome:
    read = document(lambda found: (1, found["result"]))
    return user.ask("query", "--json program query counter count", read, (user.times(READS), counter(user.bench)))


def picture(user: User) -> Outcome:
    height, waiting = user.bench.picture["height"], user.bench.picture["waiting"]
    read = document(lambda found: (len(found["waiting"]), found["verified"]))
    return user.ask("picture", f"--json picture show {height}", read, (len(waiting), True), height=height)


def export(user: User) -> Outcome:
    height = user.bench.picture["height"]
    snapshot = user.bench.nodes(f"snapshot show {height}")
    read = document(lambda found: (found["entries"], found["root"]))
    words = user.command(f"--json snapshot export {height} exported")
    return user.run(words, read, (snapshot["entries"], snapshot["root"]))


def backup(user: User) -> Outcome:
    bench = user.bench

    def read(lines: Iterator[str]) -> Answer:
        # The stored picture is certified by the block that was the newest then.
        head, first, last = bench.last, bench.first, 0
        for event in map(json.loads, lines):
            if event["kind"] == "snapshot":
                head = bench.nodes.status()["height"]
            elif event["kind"] in ("blocks", "older_blocks"):
                first, last = min(first, event["from"]), max(last, event["to"])
            if first == 1 and last >= head:
                return bench.transfers, True
        return 0, False

    outcome = user.run(user.command("--json backup backup"), read, (bench.transfers, True))
    # Checks what the backup has stored.
    rehearsal(user)
    return outcome


def executed(bench: Workbench, first: int, last: int, is_valid: bool) -> Answer:
    """The answer of a command that has executed these blocks, which must include the whole load."""
    return bench.transfers, is_valid and first <= bench.first and bench.last <= last


def rehearsal(user: User) -> Outcome:
    bench = user.bench
    if not (bench.nodes.client.folder / "backup").exists():
        backup(user)
    read = document(lambda found: executed(bench, found["from"] + 1, found["to"], found["ok"]))
    return user.run(user.command("--json backup verify backup"), read, (bench.transfers, True))


def mirror(user: User) -> Outcome:
    bench = user.bench

    def answer_in(found: Any) -> Answer:
        with closing(sqlite3.connect(bench.nodes.client.folder / "mirror.sqlite")) as tables:
            [(count,)] = tables.execute("SELECT count(*) FROM transactions WHERE height >= ?", [bench.first])
            [(paid,)] = tables.execute("SELECT sum(amount) FROM movements WHERE recipient = ?", [bench.payee])
        return count, found["complete"] and paid

    words = user.command("--json mirror mirror.sqlite --once")
    return user.run(words, document(answer_in), (bench.transfers, sum(bench.amounts)))


def ledger(user: User) -> Outcome:
    bench = user.bench
    read = document(lambda found: executed(bench, found["executed_from"], found["to"], found["ok"]))
    words: Words = [user.program, "--json", "verify", "ledger", bench.nodes.validators[0].folder / "node"]
    return user.run(words, read, (bench.transfers, True))


def new_node(user: User) -> Outcome:
    bench, [host] = user.bench, user.bench.nodes.newcomers
    host.program(user.program).configure("node", 'mode = "auto"', 'mode = "blocks"')

    def read(_: Iterator[str]) -> Answer:
        eventually("the new node has the load", lambda: bench.nodes.status(host)["height"] >= bench.last)
        account = eventually("the new node answers", lambda: bench.nodes.get(f"/v1/accounts/{bench.payee}", host))
        return bench.transfers, account["balance"]

    return user.run([user.program, "node", "--dir", "node"], read, (bench.transfers, sum(bench.amounts)), host)


def call(user: User) -> Outcome:
    count, read = user.times(CALLS), document(lambda found: (1, found["result"]))
    return user.ask("call", "--json program call counter add", read, (count, counter(user.bench) + count))


def send(user: User) -> Outcome:
    nodes, count = user.bench.nodes, len(user.bench.amounts)
    before = nodes("query account bob")
    (nodes.client.folder / "payments.csv").write_text("to,amount\n" + "bob,1\n" * count)
    read = document(lambda found: (found["done"], None))
    outcome = user.ask("send", "--json tx pay payments.csv --label all --yes", read, (count, None), before["address"])
    paid = nodes("query account bob")["balance"] - before["balance"]
    assert paid == count, f"{paid} of {count} payments have arrived"
    return outcome


def first_payment(user: User) -> Outcome:
    [host] = user.bench.nodes.newcomers
    script = '"$0" testnet --detach >&2 && "$0" --json tx transfer alice bob 1'
    read = document(lambda paid: (1, paid["status"]))
    try:
        return user.run(["sh", "-c", script, user.program], read, (1, "committed"), host)
    finally:
        host.program(user.program).run("testnet down")


def refusal(user: User, line: str, template: str, *codes: str) -> Outcome:
    """Half of the file is one name, and half is a list of zeros. The bytes of this job are those of the error."""
    half = user.bench.size * WRONG_BYTES_PER_RECORD // 2
    field = f'"{"n" * half}":[{"0," * (half // 2)}0]'
    (user.bench.nodes.client.folder / "wrong.json").write_text(template.replace("FIELD", field))
    printed, usage = user.bench.measure(user.command(f"--json {line} wrong.json"), "".join)
    assert json.loads(printed)["error"]["code"] in codes, f"the answer is {printed:.300}"
    return 1, replace(usage, traffic_bytes=len(printed))


def wrong_answer(user: User) -> Outcome:
    return refusal(user, "verify answer", "{FIELD}", "bad_answer")


def wrong_batch(user: User) -> Outcome:
    return refusal(user, "tx batch", '[{"kind":"transfer",FIELD}]', "usage", "too_large")


@dataclass
class Job:
    run: Callable[[User], Outcome]
    interfaces: tuple[str, ...] = (COMMAND_LINE,)


# Jobs run in this order. Those that change the chain come last, because the others know its contents.
JOBS = {
    "balance": Job(balance, INTERFACES),
    "history": Job(history, INTERFACES),
    "follow": Job(follow, INTERFACES),
    "payments": Job(payments, INTERFACES),
    "statement": Job(statement, INTERFACES),
    "space": Job(space, INTERFACES),
    "range": Job(key_range, INTERFACES),
    "query": Job(query, INTERFACES),
    "picture": Job(picture, (COMMAND_LINE, RUST)),
    "export": Job(export),
    "backup": Job(backup),
    "rehearsal": Job(rehearsal),
    "mirror": Job(mirror),
    "ledger": Job(ledger),
    "new-node": Job(new_node),
    "call": Job(call, INTERFACES),
    "send": Job(send, INTERFACES),
    "first-payment": Job(first_payment),
    "wrong-answer": Job(wrong_answer),
    "wrong-batch": Job(wrong_batch),
}
