"""Plays a year of four operators on separate hosts, under load, with the commands of the manual.

The host `office` has no node. It runs the clients, the backup, a mirror and Prometheus. The key of `bern`
moves into SoftHSM on `vault`, and gets a second node on `spare`. After each step, all nodes are compared with the
clients' own record, and `stranger` must have got nothing. README.md describes the drill.

The nodes serve TLS, and the chain is private from its genesis on. One that begins on an old protocol is
closed after its upgrade.
"""

import argparse
import json
import re
import shutil
import signal
import sys
import time
from contextlib import ExitStack
from http import HTTPStatus
from itertools import product

from harness.hosts import network
from harness.program import binary, eventually
from harness.runbooks import NODE_FOLDER, Section, hand_over, printed, replaced
from year_access import GENESIS, MEMBERS, collect_certificates
from year_clients import CLIENTS
from year_consortium import (
    BACKUP,
    CHECK,
    HOSTS,
    KEEP_BLOCKS,
    NAMES,
    NO_NODE,
    PRICES,
    ROTATE,
    SNAPSHOT_INTERVAL,
    Consortium,
    isolate,
    on_each,
)

import tintype

OLD_PROTOCOL = 5
PAYOUTS = {f"{row:064x}": 1 + row % 3 for row in range(1, 71)}
PAY = "tintype tx pay payouts.csv --label payouts --yes"

UPGRADE = Section("guide/upgrading.md#the-procedure")
CLOSE = Section("guide/securing.md#close-a-running-chain")
MOVE_KEY = Section("guide/securing.md#move-a-validators-key-to-a-signer")
LEAK = Section("guide/securing.md#replace-a-leaked-key")


class Year(Consortium):
    """The methods in `STEPS` run in that order. Their docstrings are printed."""

    def set_up(self) -> None:
        """Set up four hosts"""
        paris, make = self.members[0], GENESIS
        self.keys = self.init(self.members)
        for member in self.members[1:]:
            hand_over(member, f"{member.name}.json", paris, f"{member.name}.json")
        treasury = printed("address", paris.do(make.command("tintype keys add")))
        clients = (self.office.ask(f"tintype keys add {client} --dir clients") for client in CLIENTS)
        options = [
            f"--account {client['name']}={tintype.format_address(client['address'])}=1000000000" for client in clients
        ]
        options += [f"--snapshot-interval {SNAPSHOT_INTERVAL}"]
        options += [] if self.is_private else [f"--open --protocol {OLD_PROTOCOL}"]
        paris.do(" ".join([make.command("tintype genesis", {"ADDRESS": treasury}), *options]))
        collect_certificates(self.members)
        hand_over(paris, "genesis.json", self.office, "genesis.json")
        for member, file in product(self.members[1:], ("genesis.json", "ca.pem")):
            hand_over(paris, file, member, file)
        for member in self.members:
            member.do(make.command("cp"))
        if self.is_private:
            self.stranger.arrive([*self.members, self.spares[0]])
        for member in self.members:
            member.start()
        self.await_answers("ready", HTTPStatus.OK)
        self.start_load()

    def compare_roots(self) -> None:
        """Name the remotes, and compare roots"""
        self.name_remotes()
        if self.is_private:
            self.stranger.keep_removed_token(self.members[0])
        self.await_health(self.members[0])
        for roots in on_each(self.members, lambda member: member.ask(CHECK.command("tintype verify roots"))):
            assert {node["name"]: node["root"] for node in roots["nodes"]} == dict.fromkeys(NAMES, roots["root"]), roots
        self.erin = printed("address", self.members[0].do(CHECK.command("tintype keys add")))
        self.members[0].do(CHECK.command("tintype tx transfer treasury erin 5"))
        self.start_prometheus()

    def restart_hosts(self) -> None:
        """Restart the hosts one by one, with a limit for the disk"""
        [shown] = Section("guide/resources.md#pruning").blocks("toml")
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

    def close(self) -> None:
        """Close the network"""
        answer = self.approve(CLOSE.command("tintype tx network private"))
        assert (answer["cut_off"], answer["too_old"]) == ([], []), answer
        self.await_commits(clients=len(CLIENTS))
        self.is_private = True
        self.stranger.arrive([*self.members, self.spares[0]])
        self.stranger.keep_removed_token(self.members[0])

    def use_hsm(self) -> None:
        """Give bern a key in an HSM, and a spare node"""
        bern, spare = self.members[3], self.spares[0]
        self.vault.make_key()
        identity = printed("public key", bern.do(MOVE_KEY.command("tintype keys add")))
        self.node_keys = [identity, tintype.format_public_key(self.init([spare])[spare.name])]
        self.change_members("add", self.node_keys)
        self.vault.serve(bern, self.node_keys)
        self.approve(ROTATE.command("tintype tx validator replace", {"ttpub1...": self.vault.public_key}))
        self.keys[bern.name] = tintype.parse_public_key(self.vault.public_key)
        for line in MOVE_KEY.script("systemctl stop"):
            bern.do(line)
        hand_over(bern, "genesis.json", spare, f"{NODE_FOLDER}/genesis.json")
        self.pair = [bern, spare]
        for node in self.pair:
            self.vault.configure(node)
        bern.start()
        self.start_spare()
        self.await_health(self.members[0])
        self.vault.connect(bern)
        self.assert_validators()
        self.await_absent([])

    def take_over(self) -> None:
        """Lose the active node of the signer, and go on with the spare"""
        rome = self.members[1]
        active, spare = self.await_roles()
        active.host.kill()
        eventually("the spare takes over", lambda: self.role(spare) == "active")
        # Now each block needs the spare's vote.
        rome.stop()
        self.await_commits(clients=1)
        rome.start()
        active.host.boot()
        isolate(active.host)
        active.start()
        assert self.await_roles() == (spare, active)
        self.await_health(rome)

    def open_deals(self) -> None:
        """Deploy an escrow, pay into it, and pay a list"""
        office = self.office
        buyer, self.seller = (office.ask(f"tintype keys add {one}")["address"] for one in ("buyer", "seller"))
        paid = self.members[0].ask(f"tintype tx transfer treasury {tintype.format_address(buyer)} 10000")
        office.do(f"tintype query account {buyer} --min-height {paid['height']}")
        shutil.copy(self.escrow, office.host.folder)
        office.do(f"tintype program deploy escrow escrow.wasm {self.as_buyer}")
        terms = json.dumps({"seller": self.seller, "deadline": 1_000_000})
        for price in PRICES:
            office.do(f"tintype program call escrow open '{terms}' --amount {price} {self.as_buyer}")
        rows = "".join(f"{tintype.format_address(to)},{amount}\n" for to, amount in PAYOUTS.items())
        (office.host.folder / "payouts.csv").write_text(f"to,amount\n{rows}")
        assert office.ask(f"{PAY} {self.as_buyer} --new-address")["done"] == len(PAYOUTS)

    def replace_leaked_key(self) -> None:
        """Replace the buyer's key"""
        self.office.do(LEAK.command("tintype keys add", {"erin": "buyer", " --protect": ""}))
        self.office.do(LEAK.command("tintype tx key replace", {"erin": "buyer"}))
        self.as_buyer = "--from buyer-2"
        self.await_commits(clients=len(CLIENTS))
        self.assert_leaked_key_is_refused()

    def replace_keys(self) -> None:
        """Replace the keys of the other three validators"""
        for index, member in enumerate(self.members[:3]):
            key = printed("public key", member.do(ROTATE.command("tintype keys add")))
            first, *others = (self.members[index:] + self.members[:index])[:3]
            line = ROTATE.command("tintype tx validator replace", {"bern": member.name, "ttpub1...": key})
            first.do(line)
            *_, last_approval = map(self.approve_open_change, others)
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
        self.office.do(Section("guide/verifying.md#verifying-the-chain").command("tintype verify chain"))
        self.assert_validators()
        self.await_absent([])
        self.release(1)

    def lose_all_hosts(self) -> None:
        """Lose all nodes, with their folders and keys"""
        eventually("the mirror follows", lambda: self.sql("SELECT height FROM mirror")[0][0] >= self.released_at)
        self.office.host.stop(self.mirror)
        self.await_backup(max(self.record.height(), *self.sql("SELECT height FROM mirror")[0]))
        on_each(self.nodes(), lambda node: node.host.kill())
        self.office.host.stop(self.load)
        self.office.host.stop(self.backup)
        for member in self.nodes():
            self.assert_no_damage(member)
            # The folder itself stays: other hosts have mounted something over it.
            shutil.rmtree(member.host.folder / "var")
        self.members, self.pair = [], []
        before = self.acknowledged()
        self.record.add("disaster", backed_up=self.backed_up())
        print(f"{'':9}{before - self.acknowledged()} acknowledged transactions were not in the backup yet")

    def recover(self) -> None:
        """Recover from the backup, on new hosts. Only the key in the HSM is left"""
        office, self.members = self.office, self.heirs
        stored = office.ask(BACKUP.command("tintype backup verify"))
        assert stored["to"] >= self.backed_up(), stored
        last_words = [sent for own in self.record.read().values() for sent in own if sent.height > stored["from"]]
        self.pair, lost_keys = [self.members[3], self.spares[1]], self.node_keys
        self.keys = self.init(self.nodes())
        self.node_keys = [tintype.format_public_key(self.keys.pop(node.name)) for node in self.pair]
        self.keys["bern"] = tintype.parse_public_key(self.vault.public_key)
        for node in self.pair:
            self.vault.configure(node)
        changes = {f"{name}=KEY": f"{name}={tintype.format_public_key(key)}" for name, key in self.keys.items()}
        changes |= {"tintype-2 --key old/key": "tintype"}
        restore = Section("guide/recovery.md#on-separate-hosts").command("tintype restore", changes)
        restore += "".join(f" --member {key}" for key in self.node_keys)
        for member in self.nodes():
            hand_over(office, "backups/chain-1", member, "backups/chain-1")
            hand_over(office, "genesis.json", member, "old/genesis.json")
        reports = on_each(self.nodes(), lambda member: member.ask(restore))
        assert len({report["chain_id"] for report in reports}) == 1, reports
        self.stranger.arrive(self.nodes())
        self.vault.serve(self.members[3], self.node_keys)
        for member in self.members:
            member.start()
        hand_over(self.members[0], f"{NODE_FOLDER}/genesis.json", office, "genesis.json")
        office.do('mv "$TINTYPE_DIR" old-chain; mkdir "$TINTYPE_DIR"; mv old-chain/keys "$TINTYPE_DIR"')
        self.start_load()
        self.start_spare()
        self.change_members("remove", lost_keys)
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
        self.assert_leaked_key_is_refused()
        self.release(2)
        members = self.office.ask(MEMBERS.command("tintype query members"))
        assert set(members["members"]) == set(map(tintype.parse_public_key, self.node_keys)), members
        for member in self.nodes():
            self.assert_no_damage(member)

    def check_books(self) -> None:
        """Send the list again, and let the mirror go on"""
        office = self.office
        assert office.ask(f"{PAY} {self.as_buyer}")["already_done"] == len(PAYOUTS)
        # No source has the movements of the old chain's last blocks, or can confirm its fees.
        office.do("tintype mirror ledger.sqlite --once --allow-incomplete")
        verdict = office.ask("tintype mirror verify ledger.sqlite --no-strict")
        assert verdict["ok"] and verdict["height"] >= self.released_at, verdict
        assert PAYOUTS.items() <= dict(self.sql("SELECT address, balance FROM accounts")).items()
        paid = self.sql(f"SELECT recipient, amount FROM movements WHERE recipient <= '{max(PAYOUTS)}'")
        assert sorted(paid) == sorted(PAYOUTS.items()), paid
        statement = office.ask(f"tintype query statement {self.seller} --allow-incomplete")
        assert statement["closing"] == sum(PRICES) and statement["proven"]["closing"], statement

    STEPS = (
        set_up,
        compare_roots,
        restart_hosts,
        back_up,
        prune,
        lose_a_validator,
        upgrade,
        close,
        use_hsm,
        take_over,
        open_deals,
        replace_leaked_key,
        replace_keys,
        forget_the_old_keys,
        lose_all_hosts,
        recover,
        take_over,
        go_on,
        check_books,
    )
    ONLY_IF_OPEN = (upgrade, close)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--open", action="store_true", help=f"begin as an open chain, on protocol {OLD_PROTOCOL}")
    is_private = not parser.parse_args().open
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    began = time.monotonic()
    with network(HOSTS) as hosts, ExitStack() as cleanup:
        year = Year(hosts, binary(), is_private, cleanup)
        for step in (step for step in Year.STEPS if not (is_private and step in Year.ONLY_IF_OPEN)):
            print(f"{time.monotonic() - began:5.1f} s  {step.__doc__}", flush=True)
            step(year)
            year.compare_with_record()
        total, height = year.acknowledged(), year.record.height()
    print(f"{time.monotonic() - began:5.1f} s  {total} transactions in {height} blocks: none is lost or doubled")


if __name__ == "__main__":
    main()
