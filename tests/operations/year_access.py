"""The parts of year.py that keep its chain private: tokens, the host of a signer, and a stranger."""

import json
import shutil
import subprocess
from collections.abc import Sequence
from http import HTTPStatus
from typing import Any

from harness.hosts import Host
from harness.program import eventually
from harness.runbooks import NODE_FOLDER, TLS_FOLDER, Operator, Section, hand_over, printed, replaced

GENESIS = Section("guide/nodes.md#2-make-the-genesis")
MEMBERS = Section("guide/securing.md#members")
TOKENS = Section("guide/securing.md#tokens-for-remotes")
HSM = Section("guide/securing.md#a-key-in-an-hsm")
SPARE = Section("guide/securing.md#a-spare-node")
START_SIGNER = Section("guide/securing.md#start-the-signer")
# The address of the signer in the manual.
SIGNER_ADDRESS = "192.0.2.7"
PIN = "204816"
CLOSED_PATHS = ("v1/status", "v1/accounts", "v1/blocks/latest", "v1/snapshots", "v1/events", "v1/peers", "metrics")


def grant(issuer: Operator, name: str, scope: str, holder: Operator | None = None) -> str:
    """Makes a token. Its holder gets it in a file that is named after the issuer."""
    line = TOKENS.command("tintype token add", {"office": name, "send": scope, " > rome.token": ""})
    token = issuer.do(line).strip()
    if holder:
        (holder.host.folder / f"{issuer.name}.token").write_text(token)
    return token


def collect_certificates(nodes: Sequence[Operator]) -> None:
    """Gives the first of these operators `ca.pem`."""
    for node in nodes:
        hand_over(node, f"{TLS_FOLDER}/{node.name}.pem", nodes[0], f"{node.name}.pem")
    nodes[0].do(GENESIS.command("cat"))


def add_settings(operator: Operator, text: str) -> None:
    with (operator.host.folder / NODE_FOLDER / "tintype.toml").open("a") as file:
        file.write(f"\n{text}")


class Vault:
    """A host with a validator's key in SoftHSM. It runs the signer, and signs the validator's approvals."""

    def __init__(self, host: Host) -> None:
        profile = f"{HSM.command('export')} TINTYPE_PASSPHRASE_FILE=pin"
        self.operator = Operator("vault", host, profile)
        self.signer: subprocess.Popen[str] | None = None
        self.public_key = ""

    def make_key(self) -> None:
        operator = self.operator
        (operator.host.folder / "pin").write_text(PIN)
        operator.do(replaced("\n".join(HSM.script("mkdir")), {"SO_PIN": PIN[::-1], "USER_PIN": PIN}))
        operator.do("rm validator.pem")
        self.public_key = printed("public key", operator.do("\n".join(HSM.script("echo 'pkcs11:"))))

    def configure(self, node: Operator) -> None:
        [section] = START_SIGNER.blocks("toml")
        changes = {SIGNER_ADDRESS: self.operator.host.address, "VALIDATOR_KEY": self.public_key}
        add_settings(node, replaced(section, changes))

    def serve(self, node: Operator, node_keys: Sequence[str]) -> None:
        """Starts the signer for the chain of this node, or starts it again."""
        operator = self.operator
        if self.signer:
            assert self.signer.poll() is None, "the signer has ended by itself"
            operator.host.stop(self.signer)
        hand_over(node, f"{NODE_FOLDER}/genesis.json", operator, "genesis.json")
        operator.do(START_SIGNER.command("cp"))
        changes = {SIGNER_ADDRESS: operator.host.address, "NODE_KEY,SPARE_KEY": ",".join(node_keys)}
        self.signer = operator.spawn(SPARE.command("tintype signer", changes), "signer")

    def connect(self, node: Operator) -> None:
        grant(node, "vault", "send", self.operator)
        changes = {"https://192.0.2.1:26001": node.url, "paris": node.name}
        self.operator.do(Section("guide/securing.md#approvals").command("tintype remote add", changes))


class Stranger:
    """An uninvited host. It has the genesis, the address of each node, and a token that was removed."""

    def __init__(self, operator: Operator) -> None:
        self.operator = operator
        self.key = self.token = ""
        # The height that its genesis names.
        self.first_height = 0

    def arrive(self, nodes: Sequence[Operator]) -> None:
        """Starts a new node for the chain of these nodes. It dials them for as long as it runs."""
        operator, folder = self.operator, self.operator.host.folder
        if self.key:
            operator.stop()
            shutil.rmtree(folder / NODE_FOLDER)
        hand_over(nodes[0], f"{NODE_FOLDER}/genesis.json", operator, "genesis.json")
        self.first_height = json.loads((folder / "genesis.json").read_text()).get("continues", {"height": 0})["height"]
        changes = {"192.0.2.1:26000,192.0.2.2:26000": ",".join(f"{node.host.address}:26000" for node in nodes)}
        line = Section("guide/nodes.md#a-node-that-joins-later").command("tintype init", changes)
        self.key = printed("public key", operator.do(line))
        operator.start()

    def keep_removed_token(self, issuer: Operator) -> None:
        self.token = grant(issuer, "shop", "admin")
        assert self.operator.host.get(f"{issuer.url}/v1/status", self.token)[0] == HTTPStatus.OK
        issuer.do(Section("guide/securing.md#tokens").command("tintype token remove"))

    def status(self) -> Any:
        host = self.operator.host
        token = (host.folder / NODE_FOLDER / "api-token").read_text().strip()
        return json.loads(host.get("http://127.0.0.1:26001/v1/status", token)[1])

    def assert_has_nothing(self, nodes: Sequence[Operator]) -> None:
        """Its node must have been refused lately, or it could have nothing for another reason."""
        host, advice = self.operator.host, MEMBERS.command("tintype tx member add", {"NODE_KEY": self.key})
        if nodes:
            eventually("the stranger is refused", lambda: any(advice in one for one in self.status()["problems"]))
        status = self.status()
        assert status["height"] <= self.first_height and not status["peers"] and not status["snapshot"], status
        urls = [f"{node.url}/{path}" for node in nodes for path in CLOSED_PATHS]
        for token in (None, self.token) if nodes else ():
            codes = host.statuses(urls, token)
            assert codes == dict.fromkeys(urls, HTTPStatus.UNAUTHORIZED), f"the stranger gets {codes}"
