"""Everything that one seed has: its network, its users, its record, and the kinds of steps."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any

from certified import Chain, Logs
from harness.program import Program
from nodes import Layout, Network, Node, succeed, wait
from orders import Order, Orders, Verdict, content_of
from promises import Promise, expect
from sheets import write_sheet
from users import LIBRARIES, CommandLine, Library, User, addresses_in, order_for

from tintype import Operation, SecretKey, Transaction, Transfer

# The last two begin without an account.
PEOPLE = ("alice", "bob", "carol", "erin", "frank")
# Their keys get replaced, so they send only in the steps of `rekeying.py`.
REKEYED = ("grace", "heidi")
EVERYBODY = (*PEOPLE, *REKEYED)
# Only the search's own blocks come from this account, so they never wait behind a user.
TICKER = "dave"
# Those of the accounts file. A float cannot hold the third, and an integer of SQLite not the fourth.
HOLDER_BALANCES = (0, 1500, 2**53 + 1, 2**63 + 1)
LAST_VALID = 1_000_000
PATIENT_SECONDS = 25
# A transaction that is not decided in so many blocks is held up, however slow the machine is.
HELD_UP_BLOCKS = 12
# Stands for the node that accepted a transaction, if the client has chosen it.
SOME_NODE = "*"


@dataclass(frozen=True)
class Kind:
    run: Callable[[World], None]
    weight: float
    is_possible: Callable[[World], object]


KINDS: dict[str, Kind] = {}


def step(weight: float, when: Callable[[World], object]) -> Callable[[Callable[[World], None]], None]:
    """Makes a function a kind of step, which is drawn with this weight whenever it is possible."""
    return lambda run: KINDS.update({run.__name__: Kind(run, weight, when)})


class World:
    def __init__(self, program: Program, random: Random, code: bytes, old: Path | None, layout: Layout) -> None:
        # The program of the last release.
        self.old = old
        self.program, self.random, self.code = program, random, code
        self.story: list[str] = []
        self.names = 0
        validators, protocol = random.choice((1, 4, 4, 4)), random.choice((5, 6, 7, 8, 9, 9, 10, 10, 11, 11))
        home = program.folder / "testnet"
        options = ["--validators", validators, "--protocol", protocol, "--snapshot-interval", random.choice((10, 25))]
        # Nobody has the keys of these accounts.
        self.holders = {random.randbytes(32).hex(): balance for balance in HOLDER_BALANCES}
        rows = [{"address": address, "balance": balance} for address, balance in self.holders.items()]
        # The folder with the keys of `REKEYED`.
        self.ring = program.folder / "ring"
        for key in (succeed(program, "keys", "add", name, "--dir", self.ring) for name in REKEYED):
            rows.append({"address": key["address"], "balance": 10**7})
        options += ["--accounts-file", write_sheet(self.new_folder("accounts"), rows, random).name, "--new-address"]
        options += ["--private"] if protocol >= 10 and random.random() < 0.6 else []
        followers = ["--followers", 1 if validators > 1 else 2]
        options += ["--sentries", *followers] if layout is Layout.SENTRIES else random.choice(([], [], followers))
        succeed(program, "testnet", "--detach", *options, "--base-port", program.reserve_ports(), "--dir", home)
        self.note(" ".join(map(str, ("testnet", *options))))
        for name in PEOPLE[3:]:
            succeed(program, "keys", "add", name, "--dir", home)
        self.key_files = {file.name: file for folder in (home, self.ring) for file in (folder / "keys").iterdir()}
        self.keys = {name: SecretKey.load(file) for name, file in self.key_files.items()}
        # Each token that was ever made, by name.
        self.tokens: dict[str, str] = {}
        # The key of a node that only visits.
        self.guest_seed = random.randbytes(32).hex()
        self.net = Network.of_testnet(program, home, layout)
        self.logs = Logs(lambda: [node.folder for node in self.net.nodes])
        program.cleanup.callback(self.logs.closed.set)
        self.chain = Chain(self.net.genesis, self.logs)
        usual = {key.address for key in (*self.keys.values(), *(node.key for node in self.net.nodes))}
        listed = {address: balance for address, balance in self.chain.state.balances.items() if address not in usual}
        expect(listed == self.holders, Promise.ROW, f"the genesis has {listed}, and not {self.holders}")
        self.orders = Orders(self.chain)
        self.libraries: dict[str, Library] = {}
        # The first block of the running chain, and the first one that its founders have.
        self.first_block, self.past_from = 1, 1
        # Whether the restored past has blocks before `past_from`, behind a gap.
        self.has_hole = False
        # What steps leave for later ones: a backup, an archive, a saved copy, a position, a mirror.
        self.kept: dict[str, Any] = {}
        self.settle()

    def note(self, text: str) -> None:
        self.story.append(text)

    def new_folder(self, stem: str) -> Path:
        self.names += 1
        return self.program.folder / f"{stem}{self.names}"

    def address(self, name: str) -> str:
        return self.keys[name].address

    def running(self) -> list[Node]:
        return self.net.having("running")

    def entrances(self) -> list[Node]:
        """The running nodes that users talk to."""
        return [node for node in self.net.outermost() if node.state == "running"]

    def faulty(self) -> list[Node]:
        return [node for node in self.net.nodes if node.state != "running" or node.clock]

    def validators(self) -> list[Node]:
        return [node for node in self.net.nodes if node.key.address in self.chain.state.validators[1]]

    def with_quorum(self, nodes: list[Node]) -> list[Node]:
        """Of these nodes, those that reach validators with more than 2/3 of the power through each other."""
        powers = self.chain.state.validators[1]
        for group in self.net.groups(nodes):
            if 3 * sum(powers.get(node.key.address, 0) for node in group) > 2 * sum(powers.values()):
                return group
        return []

    def live(self, without: Node | None = None) -> list[Node]:
        """The nodes that must get new blocks. None of them depends on a node with a wrong clock."""
        return self.with_quorum([node for node in self.running() if not node.clock and node is not without])

    def has_quorum(self, without: Node | None = None) -> bool:
        return bool(self.live(without))

    def serves_users(self) -> bool:
        """Whether a transaction can get from each running outermost node into a block."""
        live = self.live()
        return bool(live) and all(node in live or node.clock for node in self.entrances())

    def is_calm(self) -> bool:
        return not self.faulty()

    def first_block_of(self, node: Node) -> int:
        """From this height on, the node's folder has every block."""
        first = min((int(file.stem) for file in node.folder.glob("ledger/*.log")), default=LAST_VALID)
        return self.past_from if first <= self.first_block and (node.folder / "past").exists() else first

    def command_line(self) -> CommandLine:
        random, net = self.random, self.net
        only = random.choice((None, random.choice(self.entrances())))
        folder = random.choice((net.home, net.front)) if net.layout is Layout.MESH else net.front
        return CommandLine(net, folder, only, random.random() < 0.5)

    def user(self) -> User:
        name = self.random.choice((*LIBRARIES, "", ""))
        if name and name not in self.libraries:
            nodes = self.net.outermost()
            self.libraries[name] = Library(name, self.net, self.random.sample(nodes, len(nodes)))
        return self.libraries[name] if name else self.command_line()

    def close_libraries(self) -> None:
        while self.libraries:
            self.libraries.popitem()[1].close()

    def draft(
        self, sender: str, operations: Sequence[Operation], nonce: int = 0, last: int = LAST_VALID
    ) -> Transaction:
        return Transaction.sign(self.keys[sender], self.net.chain_id, nonce, last, tuple(operations))

    def key_of(self, account: str) -> str | None:
        """The name of the key that signs for an account now, if the search has it."""
        state = self.chain.state
        return next((name for name, key in self.keys.items() if state.signs_for(key.public_key, account)), None)

    def request_for(self, draft: Transaction) -> dict[str, Any]:
        """A new payment, with only those confirmations that its user may need."""
        state, is_current = self.chain.state, self.is_calm() and self.has_caught_up()
        flags = {
            "again": content_of(draft) in self.orders.noted,
            "new_address": not is_current or any(one not in state.balances for one in addresses_in(draft)),
            "raw": not is_current or state.approved.has_unit,
        }
        return order_for(draft) | {name: True for name, is_needed in flags.items() if is_needed}

    def send(self, user: User, sender: str, group: Sequence[Sequence[Operation]], valid_for: int | None = None) -> bool:
        """Sends each list of operations as a transaction, at once and with one sender. Returns whether it waited."""
        orders = [self.orders.add(self.draft(sender, operations)) for operations in group]
        is_calm = self.is_calm() and self.has_caught_up()
        waits = self.serves_users() and self.random.random() < 0.8
        self.record(user, orders, self.ask_to_send(user, sender, orders, waits, valid_for))
        for order in orders if is_calm and waits and valid_for is None else ():
            states = [self.chain.upcoming(height) for height in range(order.sent_at, self.chain.height + 1)]
            is_late = not order.verdict.is_open or order.verdict.code != "timeout" or len(states) > HELD_UP_BLOCKS
            is_possible = all(state.can_pay(order.draft) and state.has_right_key(order.draft) for state in states)
            if order.verdict.height is None and is_late and is_possible:
                expect(False, Promise.REFUSAL, f"nothing was wrong with {order}")
        return waits

    def ask_to_send(self, user: User, sender: str, orders: list[Order], waits: bool, valid_for: int | None) -> Any:
        shown = "; ".join(f"{order.draft.operations!s:.110}" for order in orders)
        self.note(f"{sender} sends with {user.name}{'' if waits else ', in a hurry'}, valid for {valid_for}: {shown}")
        requests = [self.request_for(order.draft) for order in orders]
        for order, wanted in zip(orders, requests, strict=True):
            # An equal call that is under way can end without a block before this one begins.
            twins = (one for one in self.orders.all if one is not order and one.verdict.is_open)
            if any(one.content == order.content for one in twins):
                is_safe = waits and not valid_for and self.is_calm() and self.chain.upcoming().can_pay(order.draft)
                wanted |= {} if is_safe else {"again": True}
        seconds = PATIENT_SECONDS if waits else 1 if user.name in LIBRARIES else 5
        key = str(self.key_files[sender])
        return user.ask("send", key=key, orders=requests, seconds=seconds, valid_for=valid_for, waits=waits)

    def record(self, user: User, orders: list[Order], answers: list[Any]) -> None:
        for order, answer in zip(orders, answers, strict=True):
            verdict = Verdict.read(answer)
            if verdict.status == "pending":
                found = (node.get(f"transactions/{verdict.id}") or {} for node in self.running())
                signed = next((one["transaction"] for one in found if "transaction" in one), None)
                order.signed = Transaction.decode(bytes.fromhex(signed)) if signed else None
                order.accepted[user.nodes[0].name if len(user.nodes) == 1 else SOME_NODE] = time.time() * 1000
            self.note(f"  {verdict.status} {verdict.code or ''}")
            self.orders.tell(order, verdict)

    def post(self, node: Node, transactions: Sequence[Transaction]) -> list[Order]:
        """Sends signed transactions over HTTP, once."""
        orders = [self.orders.add(transaction) for transaction in transactions]
        answers = node.get("transactions", [{"transaction": tx.encoded.hex()} for tx in transactions])
        for order, answer in zip(orders, answers or [{"id": tx.id} for tx in transactions], strict=True):
            order.signed = order.draft
            if answer.get("status") == "pending":
                order.accepted[node.name] = time.time() * 1000
            if answers:
                self.orders.tell(order, Verdict.read(answer))
            else:
                order.verdict = Verdict("unknown", order.draft.id)
        return orders

    def tick(self, *operations: Operation) -> None:
        """Waits for a block with a transaction of the search's own."""
        self.chain.advance()
        nonce = self.chain.state.nonces.get(self.address(TICKER), 0)
        self.names += 1
        tx = self.draft(TICKER, operations or [Transfer(self.address("faucet"), 1)], nonce, LAST_VALID + self.names)
        self.orders.add(tx).verdict = Verdict("unknown", tx.id)

        def is_committed() -> bool:
            # With a guest's votes, the chain can run although the network's own nodes have no quorum.
            for node in self.live() or self.running():
                answers = node.get("transactions", [{"transaction": tx.encoded.hex()}])
                if answers and answers[0]["status"] == "pending":
                    node.get(f"transactions/{tx.id}?wait=1")
                self.chain.advance()
                if tx.id in self.chain.executed:
                    return True
            return False

        wait(self.chain.at_stake, "a payment is committed", is_committed)

    def has_caught_up(self, nodes: list[Node] | None = None) -> bool:
        height = self.chain.height
        return all(node.ready_height() >= height for node in nodes or self.running() if not node.clock)

    def settle(self) -> None:
        """Waits until the chain goes on, and all nodes that reach the validators follow it."""
        self.tick()
        wait(self.chain.at_stake, "all running nodes follow the chain", lambda: self.has_caught_up(self.live()))
        for node in self.running():
            node.admit_apps(self.program)
