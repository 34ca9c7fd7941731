"""Compares a recovered chain with the journal and the model.

The program chooses its last old block and the content of its first new one. Both choices are held
against what the source had. The model then computes the state and every outcome.
"""

import json
from collections import Counter
from dataclasses import asdict, dataclass, field
from typing import Any

from drill_journal import Decision, Journal, decision_in
from drill_load import LAST_VALID
from drill_model import SPACE
from program import Program, eventually, fetch, request

from tintype import SecretKey, Transaction, Transfer
from tintype.blocks import LightBlock
from tintype.proof_checker import read_unproven


@dataclass(frozen=True)
class Source:
    """Arguments of `restore`, and what the journal knows about their content."""

    arguments: str
    first_block: int
    last_block_min: int
    last_block_max: int
    # Transactions that the source has. None means that nothing may be carried.
    owed: set[str] | None = field(default=None, repr=False)
    # No transaction may be carried whose nonce a block up to this height has used.
    known_height: int = 0


class Comparison:
    def __init__(self, program: Program, node: str, journal: Journal, source: Source) -> None:
        self.program, self.node, self.journal, self.source = program, node, journal, source
        self.url = program.url(node)
        self.last = int(program.read(f"{node}/genesis.json")["continues"]["height"])
        assert self.last >= source.last_block_min, f"lost blocks: the chain continues {self.last}, from {source}"
        assert self.last <= source.last_block_max, f"too many blocks: the chain continues {self.last}, from {source}"
        program.reach(node, self.last + 1)
        if self.last not in journal.headers:
            light, block = (fetch(f"{self.url}/v1/{route}/{self.last}") for route in ("light", "blocks"))
            journal.adopt(read_unproven(LightBlock, light), block["transactions"], block["outcomes"])
        self.model = journal.model_at(self.last)
        self.decisions = {id: found for id, found in journal.certified.items() if found.height <= self.last}
        owed = (journal.sent[id] for id in sorted(source.owed or ()))
        self.waiting = [tx for tx in owed if tx.nonce >= self.model.nonces[tx.sender]]
        self.carried: dict[tuple[str, int], str] = {}
        self.counts = Counter(certified=len(self.decisions))

    def run(self, report: Any, payer: SecretKey) -> Counter[str]:
        """Returns how many transactions of each kind it has compared."""
        self._execute_first_block()
        self._nothing_is_lost()
        self._chain_goes_on(payer)
        self._state_is_equal()
        self._outcomes_are_equal()
        self._report_is_true(report)
        return self.counts

    def _execute_first_block(self) -> None:
        block = self._query(f"block {self.last + 1}")
        assert block["parent"] == self.journal.headers[self.last].hash, "the chain continues another block"
        assert self.source.owed is not None or not block["transactions"], "it carried transactions unasked"
        used = self.journal.model_at(self.source.known_height).nonces
        for id in block["transactions"]:
            assert id in self.journal.sent, f"invented: no client sent {id}"
            tx = self.journal.sent[id]
            assert tx.nonce >= used[tx.sender], f"decided again: a known block had used the nonce of {id}"
            outcome = self.model.execute(tx, self.last + 1)
            self.decisions[id] = Decision(self.last + 1, block["hash"], outcome)
            self.carried[tx.sender, tx.nonce] = id
            self.counts["carried" if outcome == "applied" else "carried and failed"] += 1

    def _nothing_is_lost(self) -> None:
        for tx in self.waiting:
            winner = self.carried.get((tx.sender, tx.nonce))
            if winner is None:
                assert tx.nonce > self.model.nonces[tx.sender], f"lost: {tx.id} has the next nonce of its sender"
                self.counts["behind a gap"] += 1
            elif winner != tx.id:
                assert winner < tx.id, f"lost: {tx.id} has a lower id than its rival {winner}"
                self.counts["replaced"] += 1

    def _chain_goes_on(self, payer: SecretKey) -> None:
        """A further block also gives the nodes a chance to execute an old transaction twice."""
        chain = self.program.status(self.node)["chain_id"]
        assert chain != self.journal.headers[self.last].chain, "the chain kept its id"
        payment = Transfer(self.journal.accounts[-1], 7)
        tx = Transaction.sign(payer, chain, self.model.nonces[payer.address], LAST_VALID, (payment,))
        eventually("the node is ready", lambda: self.program.status(self.node)["ready"])
        (answer,) = fetch(f"{self.url}/v1/transactions", [{"transaction": tx.encoded.hex()}])
        assert answer["status"] in ("pending", "committed"), answer
        found = eventually("a payment commits", lambda: self._decision(f"{tx.id}?wait=2"))
        assert self.model.execute(tx, found.height) == found.outcome, found
        self.program.reach(self.node, found.height)

    def _state_is_equal(self) -> None:
        for address, balance in self.model.balances.items():
            account = fetch(f"{self.url}/v1/accounts/{address}")
            expected = (balance, self.model.nonces[address])
            assert (account["balance"], account["nonce"]) == expected, f"{account}, but the model has {expected}"
        records = {record["key"]: record for record in self._query(f"space {SPACE} --all")["records"]}
        assert records.keys() == self.model.records.keys(), f"{sorted(records)}, not {sorted(self.model.records)}"
        for key, entry in self.model.records.items():
            for name, value in asdict(entry).items():
                assert records[key][name] == value, f"{key} has {name} {records[key][name]!s:.64}, not {value!s:.64}"

    def _outcomes_are_equal(self) -> None:
        """Asks for all transactions over HTTP, and with `query tx` for the oldest one of each kind."""
        samples: dict[tuple[bool, str], str] = {}
        for id in self.journal.sent:
            expected, found = self.decisions.get(id), self._decision(id)
            if expected and expected.height < self.source.first_block and not found:
                continue
            assert found == expected, f"another outcome: {id} has {found}, not {expected}"
            if expected:
                samples.setdefault((expected.height > self.last, expected.outcome), id)
        for id in samples.values():
            found = decision_in(self._query(f"tx {id}"))
            assert found == self.decisions[id], f"`query tx {id}` shows {found}, not {self.decisions[id]}"

    def _report_is_true(self, report: Any) -> None:
        assert report["continues"]["height"] == self.last, report["continues"]
        lines = {line["id"]: line for line in report["transactions"]}
        assert len(lines) == len(report["transactions"]), "the report lists a transaction twice"
        for tx in self.waiting:
            assert tx.id in lines, f"lost: the report does not name {tx.id}"
            winner = self.carried.get((tx.sender, tx.nonce))
            assert winner == tx.id or lines[tx.id].get("replaced_by") == winner, f"{lines[tx.id]}, but {winner} won"
        assert lines.keys() >= set(self.carried.values()), "the report lacks a carried transaction"
        for id, line in lines.items():
            if decision := self.decisions.get(id):
                expected = ("applied" if decision.outcome == "applied" else "failed", decision.height <= self.last)
                assert (line["outcome"], line["certified"]) == expected, f"{line}, but it is {decision}"
            else:
                assert line["outcome"] in ("inadmissible", "dropped"), f"{line}, but no block has it"

    def _decision(self, id: str) -> Decision | None:
        status, text = request(f"{self.url}/v1/transactions/{id}")
        assert status in (200, 404), f"{id}: {status} {text}"
        return decision_in(json.loads(text))

    def _query(self, what: str) -> Any:
        code, answer = self.program.run(f"query {what} --dir {self.node}")
        assert answer.get("verified") is True, f"`query {what}` exited with {code}: {answer!s:.600}"
        return answer
