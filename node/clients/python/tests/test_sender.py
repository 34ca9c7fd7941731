"""The sender, with many faults on a chain in memory."""

import concurrent.futures
import threading
import unittest
from typing import Any
from unittest import mock

from tests.fake_chain import CHAIN_ID, FakeChain, FakeNode
from tintype import Client, Put, RefusedError, SecretKey, Sender, Transaction, Transfer, UndecidedError, send_loop

PAYMENTS = 100
THREADS = 4
PAYEE = SecretKey.create().address


class SenderTest(unittest.TestCase):
    def test_each_payment_arrives_once_despite_faults(self) -> None:
        """Requests, answers and waiting transactions are lost, nodes are behind, transactions expire, and another
        program uses the account."""
        for seed in range(20):
            with (
                self.subTest(seed=seed),
                mock.patch.multiple(
                    send_loop, PAUSE_SECONDS=0, GAP_SECONDS=0, VALID_BLOCKS_MIN=1, VALID_BLOCKS_SPREAD=8
                ),
            ):
                self.check_payments(seed)

    def check_payments(self, seed: int) -> None:
        key = SecretKey(f"{seed:064x}")
        chain = FakeChain(key, seed, fault_rate=seed / 50)
        client = Client("http://unused")
        client.nodes = list(chain.nodes)
        payer = Sender(client, key)
        amounts = range(1, PAYMENTS + 1)
        futures = {}

        def pay(first: int) -> None:
            for amount in amounts[first::THREADS]:
                futures[amount] = payer.submit(Transfer(PAYEE, amount))

        threads = [threading.Thread(target=pay, args=[first]) for first in range(THREADS)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertFalse(concurrent.futures.wait(futures.values(), timeout=60).not_done)
        in_blocks = {transaction.id: transaction.operations for block in chain.blocks for transaction in block}
        arrived = []
        for amount, future in futures.items():
            error = future.exception()
            if error is None:
                arrived.append(amount)
                self.assertEqual(in_blocks[future.result().id or ""], (Transfer(PAYEE, amount),))
            else:
                self.assertEqual(
                    getattr(error, "code", error), "out_of_bounds", "only this false answer ends a payment"
                )
        paid = [
            operation.amount
            for operation in chain.operations()
            if isinstance(operation, Transfer) and operation.amount > 0
        ]
        self.assertEqual(sorted(paid), sorted(arrived))

    def test_a_transaction_whose_block_is_pruned_is_not_signed_again(self) -> None:
        """It is committed, although a node has said that it expired."""
        key, chain, client = self.quiet_chain()
        signed: list[Transaction] = []
        submit, answer = FakeNode.submit, FakeNode.answer

        def without_proof(node: FakeNode, segments: list[str], body: bytes | None) -> tuple[int, Any]:
            return answer(node, [] if "nonces" in segments else segments, body)

        def after_pruning(node: FakeNode, transaction: Transaction) -> dict[str, Any]:
            submit(node, transaction)
            if transaction.id not in chain.places:
                while transaction.id not in chain.places or len(chain.blocks) <= transaction.last_valid:
                    chain.make_block()
                return {"id": transaction.id, "status": "failed", "code": "expired", "message": ""}
            return {"id": transaction.id, "status": "unknown", "code": "not_found", "message": ""}

        payment = Transfer(PAYEE, 1)
        with (
            mock.patch.multiple(FakeNode, submit=after_pruning, answer=without_proof),
            mock.patch.multiple(send_loop, VALID_BLOCKS_MIN=5, VALID_BLOCKS_SPREAD=1),
            self.assertRaises(UndecidedError) as raised,
        ):
            Sender(client, key, signed.append).send(payment, timeout=60)
        self.assertEqual(raised.exception.code, "not_found")
        self.assertEqual((len(signed), chain.operations()), (1, [payment]))

    def test_nonces_that_another_program_never_used_do_not_stop_the_sender(self) -> None:
        """The first node counts two waiting transactions of another program, and is killed before it sends them on."""
        key, chain, client = self.quiet_chain()
        for nonce in (0, 1):
            chain.nodes[0].mempool[nonce] = Transaction.sign(key, CHAIN_ID, nonce, 99, (Transfer("bb" * 32, nonce),))
        answer = FakeNode.answer

        def answer_and_die(node: FakeNode, segments: list[str], body: bytes | None) -> tuple[int, Any]:
            found = answer(node, segments, body)
            if segments[0] == "accounts":
                chain.nodes[0].mempool.clear()
            return found

        with mock.patch.object(FakeNode, "answer", answer_and_die), mock.patch.object(send_loop, "GAP_SECONDS", 0):
            Sender(client, key).send(Transfer(PAYEE, 5))
        nothing = Transfer(key.address, 0)
        self.assertEqual(chain.operations(), [nothing, nothing, Transfer(PAYEE, 5)])

    def quiet_chain(self) -> tuple[SecretKey, FakeChain, Client]:
        """A chain without faults, and a client of its nodes."""
        key = SecretKey("07" * 32)
        chain = FakeChain(key, seed=0, fault_rate=0)
        client = Client("http://unused")
        client.nodes = list(chain.nodes)
        return key, chain, client

    def test_a_transaction_that_fits_into_no_request_is_refused_at_once(self) -> None:
        key, _, client = self.quiet_chain()
        with self.assertRaises(RefusedError) as raised:
            Sender(client, key).submit(Put("notes", b"key", bytes(9 << 20)))
        self.assertEqual(raised.exception.code, "too_large")

    def test_a_cancelled_payment_is_not_sent(self) -> None:
        key, chain, client = self.quiet_chain()
        payer = Sender(client, key)
        with chain.lock:
            futures = [payer.submit(Transfer(PAYEE, amount)) for amount in (1, 2, 3)]
            self.assertTrue(futures[1].cancel())
        concurrent.futures.wait(futures)
        self.assertEqual(chain.operations(), [Transfer(PAYEE, amount) for amount in (1, 3)])


if __name__ == "__main__":
    unittest.main()
