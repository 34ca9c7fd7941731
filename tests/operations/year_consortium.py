"""The hosts of year.py, and what their operators do and check in several of its steps."""

import json
import re
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http import HTTPStatus
from pathlib import Path
from subprocess import PIPE
from typing import Any

import year_clients
from harness.hosts import ENV, Host
from harness.program import ROOT, eventually, example
from harness.runbooks import NODE_FOLDER, Operator, Section, hand_over, replaced
from year_access import MEMBERS, Stranger, Vault, grant
from year_clients import AGREES, CLIENTS, TOKENS_FILE, Record, Sent, acknowledged

import tintype

NAMES = ("paris", "rome", "oslo", "bern")
HOSTS = (*NAMES, "office", *(f"new-{name}" for name in NAMES), "spare", "new-spare", "vault", "stranger")
# A year has to pass in a few hundred blocks.
SNAPSHOT_INTERVAL, KEEP_BLOCKS = 20, 60
MONITORING = ROOT / "node/deploy/monitoring"
PROMETHEUS = "127.0.0.1:9090"
PRICES = (70, 400)

INIT = Section("guide/nodes.md#1-create-the-nodes")
CHECK = Section("guide/nodes.md#4-check-the-network")
NO_NODE = Section("guide/nodes.md#a-machine-without-a-node")
BACKUP = Section("guide/recovery.md#run-a-backup")
ROTATE = Section("guide/validators.md#rotate-a-key")


def on_each[T](members: Iterable[Operator], action: Callable[[Operator], T]) -> list[T]:
    with ThreadPoolExecutor() as pool:
        return list(pool.map(action, members))


def isolate(host: Host) -> None:
    """Hides the folders of all other hosts, until the host boots again."""
    others = " ".join(f"../{name}" for name in HOSTS if name != host.name)
    host.run(["sh", "-ec", f"for other in {others}; do mount -t tmpfs -o ro hidden $other; done"])
    assert host.run(["find", *others.split(), "-mindepth", "1"]) == "", f"{host.name} sees files of others"


class Consortium:
    # The public key of each validator, by name.
    keys: dict[str, str]
    seller: str

    def __init__(self, hosts: list[Host], program: Path, is_private: bool, cleanup: ExitStack) -> None:
        self.is_private, self.cleanup = is_private, cleanup
        profile = Section("guide/nodes.md#nodes-on-separate-hosts").command("export")
        self.members = [Operator(name, host, profile) for name, host in zip(NAMES, hosts[:4], strict=True)]
        self.office = Operator("office", hosts[4], NO_NODE.command("export"))
        self.heirs = [Operator(name, host, profile) for name, host in zip(NAMES, hosts[5:9], strict=True)]
        self.spares = [Operator("spare", host, profile) for host in hosts[9:11]]
        self.vault, self.stranger = Vault(hosts[11]), Stranger(Operator("stranger", hosts[12], profile))
        # The signer's two nodes, and the keys that they have of their own.
        self.pair: list[Operator] = []
        self.node_keys: list[str] = []
        # The token of the clients for each URL.
        self.tokens: dict[str, str] = {}
        self.as_buyer = "--from buyer"
        others = (self.office, self.vault.operator, self.stranger.operator)
        self.everybody = (*self.members, *self.heirs, *self.spares, *others)
        for operator in self.everybody:
            isolate(operator.host)
            operator.install(program)
        self.escrow = example("escrow")
        self.record = Record(self.office.host.folder)
        self.record.file.touch()

    def nodes(self) -> list[Operator]:
        return [*self.members, *self.pair[1:]]

    def approve(self, line: str) -> Any:
        """Returns the answer to the last of three approvals."""
        for member in self.members[:3]:
            answer = member.ask(line)
        return answer

    def approve_open_change(self, member: Operator) -> Any:
        """Pastes the command that `query changes` prints, where the validator's key is."""
        holder, key = (self.vault.operator, " --from validator") if member in self.pair else (member, "")
        [change] = eventually("a change is open", lambda: holder.ask("tintype query changes")["changes"])
        return holder.ask(change["command"] + key)["approval"]

    def change_members(self, verb: str, keys: list[str]) -> None:
        for key in keys:
            self.approve(MEMBERS.command(f"tintype tx member {verb}", {"NODE_KEY": key}))

    def with_addresses(self, line: str) -> str:
        return re.sub(r"192\.0\.2\.([1-4])\b", lambda found: self.members[int(found[1]) - 1].host.address, line)

    def init(self, members: list[Operator]) -> dict[str, str]:
        """Returns the public keys."""
        line = self.with_addresses(INIT.command("tintype init"))
        certificates = "".join(member.make_certificate() for member in members)
        for operator in self.everybody:
            operator.trust(certificates)
        on_each(members, lambda member: member.do(replaced(line, {"paris": member.name})))
        return {
            one.name: json.loads((one.host.folder / f"{one.name}.json").read_text())["public_key"] for one in members
        }

    def name_remotes(self) -> None:
        for issuer in self.members:
            for holder in (*self.members, self.office):
                grant(issuer, holder.name, "send", holder)
        lines = Section("reference/cli.md#remotes").script("tintype remote add")
        script = "\n".join(map(self.with_token, lines))
        on_each(self.members, lambda member: member.do(script))
        chain = tintype.Genesis.load(self.office.host.folder / "genesis.json").chain_id
        self.office.do(self.with_token(NO_NODE.command("tintype remote add paris", {"CHAIN_ID": chain})))
        self.office.do(self.with_token(NO_NODE.command("tintype remote add rome")))

    def with_token(self, remote_add: str) -> str:
        line = self.with_addresses(remote_add)
        return line if "--token-file" in line else f"{line} --token-file {line.split()[3]}.token"

    def start_load(self) -> None:
        self.await_answers("ready", HTTPStatus.OK)
        host, urls = self.office.host, [member.url for member in self.members]
        self.tokens |= {member.url: grant(member, "clients", "send") for member in self.members}
        (host.folder / TOKENS_FILE).write_text(json.dumps(self.tokens))
        env = dict.fromkeys(("SSL_CERT_FILE", "TINTYPE_CA_FILE"), str(host.ca_file))
        line = host.command([sys.executable, "-B", year_clients.__file__, "genesis.json", *urls], env)
        with (host.folder / "clients.log").open("a") as log:
            self.load = subprocess.Popen(line, env=ENV, stdin=PIPE, stdout=PIPE, stderr=log, text=True)
        self.cleanup.enter_context(self.load)

    def start_spare(self) -> None:
        bern, spare = self.pair
        eventually("bern is active", lambda: self.role(bern) == "active")
        self.tokens[spare.url] = grant(spare, "office", "read")
        spare.start()
        self.await_roles()

    def start_backup(self, place: str) -> None:
        changes = {"chain-1": place, " --dir /var/lib/tintype": ""}
        changes |= {"--every 10000": f"--every {SNAPSHOT_INTERVAL} --keep 2"}
        self.backup_log = self.office.host.folder / f"{place}.log"
        self.backup = self.office.spawn(BACKUP.command("tintype backup /", changes) + " --json", place)
        self.await_backup(self.record.height())

    def release(self, deal: int) -> None:
        line = f"tintype program call escrow release '{json.dumps({'id': deal})}' {self.as_buyer}"
        released = self.office.ask(line)
        self.released_at = int(released["height"])
        assert f"deal {deal} is not open" in self.office.ask(line, 3)["error"]["message"]
        seller = self.office.ask(f"tintype query account {self.seller} --min-height {self.released_at}")
        assert (seller["balance"], seller["verified"], released["verified"]) == (sum(PRICES[:deal]), True, True), seller

    def start_prometheus(self) -> None:
        manual, folder = Section("guide/securing.md#prometheus"), self.office.host.folder
        changes = {"15s": "1s", "alerts.yml": json.dumps(str(MONITORING / "alerts.yml"))}
        config = replaced((MONITORING / "prometheus.yml").read_text(), changes)
        heading, entry = manual.blocks("yaml")[0].split("\n", 1)
        config = config[: config.index(heading)] + heading + "\n"
        for member in self.members:
            member.do(manual.command("tintype token add"))
            hand_over(member, "prometheus.token", self.office, f"prometheus/{member.name}.token")
            changes = {"/etc/": "", "paris": member.name, "192.0.2.1": member.host.address}
            changes |= {"/etc/prometheus/ca.pem": "ca.pem", "https": member.url.split(":")[0]}
            config += replaced(entry, changes)
        (folder / "prometheus.yml").write_text(config)
        line = Section("monitoring.md#prometheus-and-grafana").command("prometheus", {"node/deploy/monitoring/": ""})
        self.office.spawn(f"{line} --storage.tsdb.path=tsdb --web.listen-address={PROMETHEUS}", "prometheus")

    def request(self, url: str) -> tuple[int, str]:
        return self.office.host.get(url, self.tokens.get("/".join(url.split("/")[:3])))

    def get(self, url: str) -> Any:
        status, body = self.request(url)
        assert status == HTTPStatus.OK, f"{url}: {status} {body}"
        return json.loads(body)

    def sql(self, query: str) -> list[Any]:
        with closing(sqlite3.connect(self.office.host.folder / "ledger.sqlite")) as database:
            return database.execute(query).fetchall()

    def header(self) -> Any:
        url = self.members[0].url
        return self.get(f"{url}/v1/light/{self.get(f'{url}/v1/status')['height']}")["header"]

    def role(self, node: Operator) -> str:
        return str(self.get(f"{node.url}/v1/status")["signer"]["state"])

    def await_roles(self) -> tuple[Operator, Operator]:
        """Returns the active node and the spare, once both follow the chain."""
        self.await_answers("ready", HTTPStatus.OK, self.pair)
        eventually("one node is active", lambda: sorted(map(self.role, self.pair)) == ["active", "spare"])
        active, spare = sorted(self.pair, key=self.role)
        return active, spare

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

    def await_answers(self, path: str, status: int, nodes: list[Operator] | None = None) -> None:
        def all_answer() -> bool:
            return all(self.request(f"{node.url}/{path}")[0] == status for node in nodes or self.members)

        eventually(f"all nodes answer /{path} with {status}", all_answer)

    def await_pruning(self, height: int) -> None:
        """The limit is in blocks, since a busy machine needs longer for them than one wait may take.

        A whole segment goes at once, and the one from before the limit was set has all early blocks.
        """
        last = self.record.height() + 2 * KEEP_BLOCKS
        for member in self.members:
            url = f"{member.url}/v1/blocks/{height}"
            while self.record.height() < last and self.request(url)[0] != HTTPStatus.GONE:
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

    def assert_leaked_key_is_refused(self) -> None:
        answer = self.office.ask("tintype tx transfer buyer seller 1", 3)
        assert answer["error"]["code"] == "wrong_key", answer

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
        if self.is_private:
            self.stranger.assert_has_nothing(self.nodes())
