"""Plays a year of four operators on separate hosts, under load, with the commands of the manual.

The host `office` has no node. It runs the clients, the backup, a mirror and Prometheus. After each step,
all nodes are compared with the clients' own record. docs/operating.md gives the reasons for the order.
"""

import argparse
import json
import re
import shutil
import signal
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http import HTTPStatus
from pathlib import Path
from subprocess import PIPE
from typing import Any, TypeVar

import year_clients
from hosts import ENV, Host, network
from program import HERE, ROOT, binary, build, eventually, example
from runbooks import Operator, Section, replaced
from year_clients import AGREES, CLIENTS, Record, Sent, acknowledged

import tintype

T = TypeVar("T")

NAMES = ("paris", "rome", "oslo", "bern")
HOSTS = (*NAMES, "office", *(f"new-{name}" for name in NAMES))
RELEASE, OLD_PROTOCOL = "1807688", 5
# A year has to pass in a few hundred blocks.
SNAPSHOT_INTERVAL, KEEP_BLOCKS = 20, 60
NODE_FOLDER = "var/lib/tintype"
MONITORING = ROOT / "node/deploy/monitoring"
PROMETHEUS = "127.0.0.1:9090"
AS_BUYER = "--key shop/keys/buyer"
PRICES = (70, 400)
PAYOUTS = {f"{row:064x}": 1 + row % 3 for row in range(1, 71)}
PAY = f"tintype tx pay payouts.csv --label payouts --yes {AS_BUYER}"

INIT = Section("nodes.md#1-create-the-nodes")
CHECK = Section("nodes.md#5-check-the-network")
NO_NODE = Section("nodes.md#a-machine-without-a-node")
BACKUP = Section("recovery.md#run-a-backup")
UPGRADE = Section("upgrading.md#the-procedure")
ROTATE = Section("validators.md#rotate-a-key")


def on_each(members: Iterable[Operator], action: Callable[[Operator], T]) -> list[T]:
    with ThreadPoolExecutor() as pool:
        return list(pool.map(action, members))


def printed(field: str, output: str) -> str:
    """What an operator copies from the output of a command."""
    found = re.search(rf"^{field} +(\S+)", output, re.MULTILINE)
    assert found, f"no `{field}` in: {output}"
    return found[1]


def hand_over(source: Operator, path: str, target: Operator, to: str) -> None:
    """The only way of a file from one host to another."""
    origin, copy = source.host.folder / path, target.host.folder / to
    assert not {"key", "keys"} & {file.name for file in (origin, *origin.rglob("*"))}, f"{path} has a secret"
    copy.parent.mkdir(parents=True, exist_ok=True)
    if origin.is_dir():
        shutil.copytree(origin, copy)
    else:
        shutil.copy(origin, copy)


def approve_open_change(member: Operator) -> Any:
    """Pastes the command that `query changes` prints."""
    [change] = eventually("a change is open", lambda: member.ask("tintype query changes")["changes"])
    return member.ask(change["command"])["approval"]


def isolate(host: Host) -> None:
    """Hides the folders of all other hosts, until the host boots again."""
    others = " ".join(f"../{name}" for name in HOSTS if name != host.name)
    host.run(["sh", "-ec", f"for other in {others}; do mount -t tmpfs -o ro hidden $other; done"])
    assert host.run(["find", *others.split(), "-mindepth", "1"]) == "", f"{host.name} sees files of others"


class Year:
    """The methods in `STEPS` run in that order. Their docstrings are printed."""

    def __init__(self, hosts: list[Host], program: Path, old_program: Path | None, cleanup: ExitStack) -> None:
        self.program, self.old_program, self.cleanup = program, old_program, cleanup
        profile = Section("nodes.md#nodes-on-separate-hosts").command("export")
        self.members = [Operator(name, host, profile) for name, host in zip(NAMES, hosts[:4], strict=True)]
        self.office = Operator("office", hosts[4], NO_NODE.command("export"))
        self.heirs = [Operator(name, host, profile) for name, host in zip(NAMES, hosts[5:], strict=True)]
        for operator in (*self.members, self.office, *self.heirs):
            isolate(operator.host)
            operator.install(old_program if old_program and operator in self.members else program)
        self.escrow = example("escrow")
        self.record = Record(self.office.host.folder)
        self.record.file.touch()

    def set_up(self) -> None:
        """Set up four hosts, on an old protocol"""
        paris, make = self.members[0], Section("nodes.md#2-make-the-genesis")
        self.keys = self.init(self.members, is_old=bool(self.old_program))
        for member in self.members[1:]:
            hand_over(member, f"{member.name}.json", paris, f"{member.name}.json")
        treasury = printed("address", paris.do(make.command("tintype keys add")))
        clients = (self.office.ask(f"tintype keys add {client} --dir clients") for client in CLIENTS)
        options = [f"--account {client['name']}={client['address']}=1000000000" for client in clients]
        options += [f"--snapshot-interval {SNAPSHOT_INTERVAL}"]
        options += [] if self.old_program else [f"--protocol {OLD_PROTOCOL}"]
        paris.do(" ".join([make.command("tintype genesis", {"ADDRESS": treasury}), *options]))
        for operator in (*self.members[1:], self.office):
            hand_over(paris, "genesis.json", operator, "genesis.json")
        for member in self.members:
            member.do(make.command("cp"))
            member.start()
        self.start_load()

    def compare_roots(self) -> None:
        """Name the remotes, and compare roots"""
        for member in self.members:
            member.install(self.program)
        self.name_remotes()
        self.await_health(self.members[0])
        for roots in on_each(self.members, lambda member: member.ask(CHECK.command("tintype verify roots"))):
            assert {node["name"]: node["root"] for node in roots["nodes"]} == dict.fromkeys(NAMES, roots["root"]), roots
        self.erin = printed("address", self.members[0].do(CHECK.command("tintype keys add")))
        self.members[0].do(CHECK.command("tintype tx transfer treasury erin 5"))
        self.start_prometheus()

    def replace_programs(self) -> None:
        """Restart the hosts one by one, with the new program and a limit for the disk"""
        [shown] = Section("disk.md#pruning").blocks("toml")
        limits = replaced(shown, {"1_000_000": str(KEEP_BLOCKS)})
        for member in self.members:
            file = member.host.folder / NODE_FOLDER / "tintype.toml"
            member.stop()
            file.write_text(re.sub(r"\[ledger\][^[]*", "", file.read_text()) + "\n" + limits)
            self.await_commits(clients=1)
            member.start()
            self.await_health(member)

    def back_up(self) -> None:
        """Run a backup and a mirror"""
        self.start_backup("chain-1")
        self.mirror = self.office.spawn("tintype mirror ledger.sqlite", "mirror")

    def prune(self) -> None:
        """Prune"""
        first = self.record.read()[CLIENTS[0]][0]
        self.await_pruning(first.height)
        answer = self.office.ask(f"tintype query tx {first.id}", 3)
        assert answer["error"]["code"] == "not_found" and answer["first_height_searched"] > first.height, answer

    def lose_a_validator(self) -> None:
        """See the alert for a dead validator, and bring it back"""
        rome, bern = self.members[1], self.members[3]
        self.await_absent([])
        bern.host.kill()
        self.await_absent(["bern"])
        status = rome.ask("tintype status", 1)
        assert [absent["name"] for absent in status["absent_validators"]] == ["bern"], status
        assert status["fault_tolerance"]["spare_validators"] == 0, status
        self.await_commits(clients=3)
        bern.host.boot()
        isolate(bern.host)
        bern.start()
        self.await_health(rome)
        self.await_absent([])

    def upgrade(self) -> None:
        """Approve the new protocol"""
        paris = self.members[0]

        def newest_protocol() -> int:
            [supported] = {one["supports"] or 0 for one in paris.ask(query)["validators"]}
            return int(supported)

        query = UPGRADE.command("tintype query upgrade")
        newest = newest_protocol()
        assert self.header()["protocol_version"] == OLD_PROTOCOL < newest
        answers = [member.ask(UPGRADE.command("tintype tx upgrade --dir /var")) for member in self.members[:3]]
        assert [answer["status"] for answer in answers] == ["pending", "pending", "committed"], answers
        eventually("blocks have the new protocol", lambda: self.header()["protocol_version"] == newest)

    def open_deals(self) -> None:
        """Deploy an escrow, pay into it, and pay a list"""
        office = self.office
        buyer, self.seller = (
            office.ask(f"tintype keys add {one} --dir shop")["address"] for one in ("buyer", "seller")
        )
        paid = self.members[0].ask(f"tintype tx transfer treasury {buyer} 10000 --yes")
        office.do(f"tintype query account {buyer} --min-height {paid['height']}")
        shutil.copy(self.escrow, office.host.folder)
        office.do(f"tintype program deploy escrow escrow.wasm {AS_BUYER}")
        terms = json.dumps({"seller": self.seller, "deadline": 1_000_000})
        for price in PRICES:
            office.do(f"tintype program call escrow open '{terms}' --amount {price} {AS_BUYER}")
        rows = "".join(f"{to},{amount}\n" for to, amount in PAYOUTS.items())
        (office.host.folder / "payouts.csv").write_text(f"to,amount\n{rows}")
        assert office.ask(PAY)["done"] == len(PAYOUTS)

    def replace_keys(self) -> None:
        """Replace all four keys"""
        for index, member in enumerate(self.members):
            key = printed("public key", member.do(ROTATE.command("tintype keys add")))
            first, *others = (self.members[index:] + self.members[:index])[:3]
            line = ROTATE.command("tintype tx validator replace", {"bern": member.name, "ttpub1...": key})
            first.do(line)
            *_, last_approval = map(approve_open_change, others)
            self.replaced_at = last_approval["applies_from_height"]
            for line in ROTATE.script("systemctl stop"):
                member.do(line)
            self.await_health(member)
            assert printed("public key", member.do(ROTATE.inline("tintype keys show"))) == key
            member.do('rm "$TINTYPE_DIR/keys/retired"')
            self.keys[member.name] = tintype.parse_public_key(key)
            self.assert_validators()

    def forget_the_old_keys(self) -> None:
        """Prune all blocks of the old keys, and verify from the genesis"""
        self.await_pruning(self.replaced_at + 1)
        self.office.do(Section("verifying.md#how-answers-are-verified").command("tintype verify chain"))
        self.assert_validators()
        self.await_absent([])
        self.release(1)

    def lose_all_hosts(self) -> None:
        """Lose all hosts, with their folders and keys"""
        eventually("the mirror follows", lambda: self.sql("SELECT height FROM mirror")[0][0] >= self.released_at)
        self.office.host.stop(self.mirror)
        self.await_backup(max(self.record.height(), *self.sql("SELECT height FROM mirror")[0]))
        on_each(self.members, lambda member: member.host.kill())
        self.office.host.stop(self.load)
        self.office.host.stop(self.backup)
        for member in self.members:
            self.assert_no_damage(member)
            # The folder itself stays: other hosts have mounted something over it.
            shutil.rmtree(member.host.folder / "var")
        self.members = []
        before = self.acknowledged()
        self.record.add("disaster", backed_up=self.backed_up())
        print(f"{'':9}{before - self.acknowledged()} acknowledged transactions were not in the backup yet")

    def recover(self) -> None:
        """Recover from the backup, on four new hosts with new keys"""
        office, self.members = self.office, self.heirs
        stored = office.ask(BACKUP.command("tintype backup verify"))
        assert stored["to"] >= self.backed_up(), stored
        last_words = [sent for own in self.record.read().values() for sent in own if sent.height > stored["from"]]
        self.keys = self.init(self.members, is_old=False)
        changes = {f"{name}=KEY": f"{name}={tintype.format_public_key(key)}" for name, key in self.keys.items()}
        changes |= {"tintype-2 --key old/key": "tintype"}
        restore = Section("recovery.md#on-separate-hosts").command("tintype restore", changes)
        for member in self.members:
            hand_over(office, "backups/chain-1", member, "backups/chain-1")
            hand_over(office, "genesis.json", member, "old/genesis.json")
        reports = on_each(self.members, lambda member: member.ask(restore))
        assert len({report["chain_id"] for report in reports}) == 1, reports
        for member in self.members:
            member.start()
        hand_over(self.members[0], f"{NODE_FOLDER}/genesis.json", office, "genesis.json")
        office.do('mv "$TINTYPE_DIR" old-chain')
        self.start_load()
        self.name_remotes()
        self.await_health(self.members[0])
        self.assert_validators()
        assert last_words, f"the backup has no acknowledged transaction: {stored}"
        for sent in (min(last_words, key=lambda one: one.height), max(last_words, key=lambda one: one.height)):
            self.assert_in_its_block(sent)

    def go_on(self) -> None:
        """Go on, with a new backup"""
        self.start_backup("chain-2")
        on_each(self.members, lambda member: member.do(CHECK.command("tintype verify roots")))
        erin = self.office.ask(NO_NODE.command("tintype query account", {"treasury": self.erin}))
        assert (erin["balance"], erin["verified"]) == (5, True), erin
        self.release(2)
        for member in self.members:
            self.assert_no_damage(member)

    def check_books(self) -> None:
        """Send the list again, and let the mirror go on"""
        office = self.office
        assert office.ask(PAY)["already_done"] == len(PAYOUTS)
        office.do("tintype mirror ledger.sqlite --once")
        verdict = office.ask("tintype mirror verify ledger.sqlite")
        assert verdict["ok"] and verdict["height"] >= self.released_at, verdict
        assert PAYOUTS.items() <= dict(self.sql("SELECT address, balance FROM accounts")).items()
        paid = self.sql(f"SELECT recipient, amount FROM movements WHERE recipient <= '{max(PAYOUTS)}'")
        assert sorted(paid) == sorted(PAYOUTS.items()), paid
        statement = office.ask(f"tintype query statement {self.seller}")
        assert statement["closing"] == sum(PRICES) and statement["proven"]["closing"], statement

    STEPS = (
        set_up,
        compare_roots,
        replace_programs,
        back_up,
        prune,
        lose_a_validator,
        upgrade,
        open_deals,
        replace_keys,
        forget_the_old_keys,
        lose_all_hosts,
        recover,
        go_on,
        check_books,
    )

    def with_addresses(self, line: str) -> str:
        return re.sub(r"192\.0\.2\.([1-4])\b", lambda found: self.members[int(found[1]) - 1].host.address, line)

    def init(self, members: list[Operator], is_old: bool) -> dict[str, str]:
        """Returns the public keys."""
        line = self.with_addresses(INIT.command("tintype init"))
        if is_old:
            peers = " ".join(f"--peer /ip4/{member.host.address}/tcp/26000" for member in members)
            line = re.sub(r"--keep-bytes \S+ --peer \S+", peers, line)
        on_each(members, lambda member: member.do(replaced(line, {"paris": member.name})))
        return {
            one.name: json.loads((one.host.folder / f"{one.name}.json").read_text())["public_key"] for one in members
        }

    def name_remotes(self) -> None:
        script = self.with_addresses("\n".join(Section("nodes.md#4-name-the-remotes").script("tintype remote add")))
        on_each(self.members, lambda member: member.do(script))
        chain = tintype.Genesis.load(self.office.host.folder / "genesis.json").chain_id
        self.office.do(self.with_addresses(NO_NODE.command("tintype remote add paris", {"CHAIN_ID": chain})))
        self.office.do(self.with_addresses(NO_NODE.command("tintype remote add rome")))

    def start_load(self) -> None:
        self.await_answers("ready", HTTPStatus.OK)
        host, urls = self.office.host, [member.url for member in self.members]
        path = {"PYTHONPATH": f"{HERE}:{Path(tintype.__file__).parent.parent}"}
        line = host.command([sys.executable, "-B", year_clients.__file__, "genesis.json", *urls], path)
        with (host.folder / "clients.log").open("a") as log:
            self.load = subprocess.Popen(line, env=ENV, stdin=PIPE, stdout=PIPE, stderr=log, text=True)
        self.cleanup.enter_context(self.load)

    def start_backup(self, place: str) -> None:
        changes = {"chain-1": place, " --dir /var/lib/tintype": ""}
        changes |= {"--every 10000": f"--every {SNAPSHOT_INTERVAL} --keep 2"}
        self.backup_log = self.office.host.folder / f"{place}.log"
        self.backup = self.office.spawn(BACKUP.command("tintype backup /", changes) + " --json", place)
        self.await_backup(self.record.height())

    def release(self, deal: int) -> None:
        line = f"tintype program call escrow release '{json.dumps({'id': deal})}' {AS_BUYER}"
        released = self.office.ask(line)
        self.released_at = int(released["height"])
        assert f"deal {deal} is not open" in self.office.ask(line, 3)["error"]["message"]
        seller = self.office.ask(f"tintype query account {self.seller} --min-height {self.released_at}")
        assert (seller["balance"], seller["verified"], released["verified"]) == (sum(PRICES[:deal]), True, True), seller

    def start_prometheus(self) -> None:
        targets = [member.url.removeprefix("http://") for member in self.members]
        changes = {"15s": "1s", "alerts.yml": json.dumps(str(MONITORING / "alerts.yml"))}
        config = replaced((MONITORING / "prometheus.yml").read_text(), changes)
        (self.office.host.folder / "prometheus.yml").write_text(re.sub("targets: .*", f"targets: {targets}", config))
        line = Section("monitoring.md#prometheus-and-grafana").command("prometheus", {"node/deploy/monitoring/": ""})
        self.office.spawn(f"{line} --storage.tsdb.path=tsdb --web.listen-address={PROMETHEUS}", "prometheus")

    def get(self, url: str) -> Any:
        status, body = self.office.host.get(url)
        assert status == HTTPStatus.OK, f"{url}: {status} {body}"
        return json.loads(body)

    def sql(self, query: str) -> list[Any]:
        with closing(sqlite3.connect(self.office.host.folder / "ledger.sqlite")) as database:
            return database.execute(query).fetchall()

    def header(self) -> Any:
        url = self.members[0].url
        return self.get(f"{url}/v1/light/{self.get(f'{url}/v1/status')['height']}")["header"]

    def acknowledged(self) -> int:
        return sum(map(acknowledged, self.record.read().values()))

    def backed_up(self) -> int:
        """The last height that the backup has called durable."""
        lines = [json.loads(line) for line in self.backup_log.read_text().split("\n")[:-1] if line.startswith("{")]
        if gaps := [line for line in lines if line.get("kind") == "gap"]:
            raise RuntimeError(f"the backup fell behind: {gaps}")
        return max((line["to"] for line in lines if line.get("kind") == "blocks"), default=0)

    def await_backup(self, height: int) -> None:
        eventually(f"block {height} is backed up", lambda: self.backed_up() >= height or self.backup.poll() is not None)
        assert self.backup.poll() is None, "the backup has ended"

    def await_commits(self, clients: int) -> None:
        """Waits until this many clients have a transaction acknowledged that they have not sent yet."""
        before = {client: len(own) for client, own in self.record.read().items()}

        def have_commits() -> bool:
            return sum(acknowledged(own) > before[client] for client, own in self.record.read().items()) >= clients

        eventually("transactions commit", lambda: have_commits() or self.load.poll() is not None)
        assert self.load.poll() is None, "the clients have ended"

    def await_health(self, member: Operator) -> None:
        status = member.ask(CHECK.command("tintype status --wait"))
        assert sorted(node["name"] for node in status["nodes"]) == sorted(NAMES), status

    def await_answers(self, path: str, status: int) -> None:
        def all_answer() -> bool:
            return all(self.office.host.get(f"{member.url}/{path}")[0] == status for member in self.members)

        eventually(f"all nodes answer /{path} with {status}", all_answer)

    def await_pruning(self, height: int) -> None:
        """The limit is in blocks, since a busy machine needs longer for them than one wait may take.

        A whole segment goes at once, and the one from before the limit was set has all early blocks.
        """
        last = self.record.height() + 2 * KEEP_BLOCKS
        for member in self.members:
            url = f"{member.url}/v1/blocks/{height}"
            while self.record.height() < last and self.office.host.get(url)[0] != HTTPStatus.GONE:
                self.await_commits(clients=1)
        self.await_answers(f"v1/blocks/{height}", HTTPStatus.GONE)

    def await_absent(self, names: list[str]) -> None:
        def has_alerts() -> bool:
            api = f"http://{PROMETHEUS}/api/v1"
            alerts = [
                alert["labels"] for alert in self.get(f"{api}/alerts")["data"]["alerts"] if alert["state"] == "firing"
            ]
            absent = [alert["validator"] for alert in alerts if alert["alertname"] == "TintypeValidatorAbsent"]
            # Without data there is no alert, either.
            return absent == names and self.get(f"{api}/query?query=tintype_validator_absent")["data"]["result"] != []

        eventually(f"Prometheus has alerts for just {names}", has_alerts)

    def assert_validators(self) -> None:
        answer = self.office.ask(f"{ROTATE.inline('tintype query validators')} --min-height {self.record.height()}")
        assert answer["verified"], answer
        assert {one["name"]: one["public_key"] for one in answer["validators"]} == self.keys, answer

    def assert_in_its_block(self, sent: Sent) -> None:
        answer = self.office.ask(f"tintype query tx {sent.id}")
        assert (answer["height"], answer["block_hash"], answer["verified"]) == (sent.height, sent.block_hash, True)

    def assert_no_damage(self, member: Operator) -> None:
        """Nodes replace damaged files from their peers, which would hide the damage."""
        folder = member.host.folder / NODE_FOLDER
        found = [path for pattern in ("*.damaged*", "damaged/*", "evidence/*") for path in folder.rglob(pattern)]
        assert not found, f"{member.name} found damage, or accused a validator: {found}"

    def compare_with_record(self) -> None:
        if self.members:
            self.await_commits(clients=len(CLIENTS))
            assert self.load.stdin and self.load.stdout
            print(file=self.load.stdin, flush=True)
            assert self.load.stdout.readline().strip() == AGREES, "the check has failed: see office/clients.log above"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    about_old = f"begin with the program of {RELEASE} [default: build it from git]"
    parser.add_argument("--old", nargs="?", const="", metavar="PROGRAM", help=about_old)
    old = parser.parse_args().old
    program, old_program = binary(), None if old is None else Path(old).resolve() if old else build(RELEASE)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    began = time.monotonic()
    with network(HOSTS) as hosts, ExitStack() as cleanup:
        year = Year(hosts, program, old_program, cleanup)
        for step in Year.STEPS:
            print(f"{time.monotonic() - began:5.1f} s  {step.__doc__}", flush=True)
            step(year)
            year.compare_with_record()
        total, height = year.acknowledged(), year.record.height()
    print(f"{time.monotonic() - began:5.1f} s  {total} transactions in {height} blocks: none is lost or doubled")


if __name__ == "__main__":
    main()
