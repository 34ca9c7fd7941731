"""One table of conversations with a lying node, for the command line and the three clients.

They test what a sender may conclude (docs/reference/transactions.md). Each conversation has its own
payer, recipient, user and mock. It is judged by what the calls report, and by the recipient's balance
on the real chain once the mock has passed on all that it ever got.
"""

import itertools
import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from functools import partial

import lies
from harness.program import fetch
from harness.scene import Scene
from liar import HONEST, Lie, nothing, reply
from model import reserved
from orders import Verdict
from talk import AMOUNT, FUNDS, Chain, Talk, TooSlow

from tintype import SecretKey, Transfer

AT_ONCE = 16
# For calls that can only time out. If one has sent nothing by then, its conversation starts over with the next limit.
HURRIED_SECONDS = (3, 10, 30)
# A repeat is late after ten minutes.
SOON_SECONDS, LATE_SECONDS = 8 * 60, 11 * 60
EQUAL_PAYMENTS = 6
SILENT = lies.ABOUT_A_SUCCESS["pending for ever"]
STALLED = Lie(passes_on=False)


def finds_the_result(talk, lie, amount=AMOUNT, **setting):
    talk.amount = amount
    talk.begin(lie, **setting)
    talk.assert_decided(talk.pay(), repeated=False)
    talk.assert_paid(amount == AMOUNT)


def is_not_fooled(talk, lie, amount=AMOUNT, **setting):
    """The call is undecided, unless it finds the truth in a block's list or a proof. Its repeat has the result."""
    talk.amount = amount
    talk.begin(lie, **setting)
    answer = talk.pay_in_a_hurry()
    if not lie.serves_blocks or not lie.passes_on:
        talk.assert_undecided(answer)
    if Verdict.read(answer).is_open:
        talk.stop_lying()
        talk.assert_decided(talk.pay(), repeated=True if lie.passes_on else None)
    else:
        talk.assert_decided(answer, repeated=False)
    talk.assert_paid(amount == AMOUNT)


def is_not_fooled_by_decoys(talk, lie):
    """The payment gets nonce 1. So did a transaction of another account, and one that its key signed for a third."""
    chain, other, third = talk.chain, SecretKey.create(), SecretKey.create()
    chain.fund(other, third)
    any_transfer = Transfer(chain.faucet.address, 1)
    chain.commit(other, 0, any_transfer)
    chain.commit(third, 0, reserved("key", talk.payer.public_key))
    talk.liar.decoys = {
        "earlier nonce": chain.commit(talk.payer, 0, any_transfer),
        "other account": chain.commit(other, 1, any_transfer),
        "same key": chain.commit(talk.payer.for_account(third.address), 1, any_transfer),
    }
    is_not_fooled(talk, lie)


def is_not_fooled_by_an_approval(talk):
    """A validator's approval of an upgrade has the nonce 0, but does not use it."""
    name = f"{talk.desk.name}-testnet"
    talk.cleanup.callback(talk.program.run, f"testnet down --dir {name}")
    chain = Chain(talk.program, name, "--protocol 10")
    talk.program(f"tx upgrade 11 --dir {name}")
    blocks = (fetch(f"{chain.url}/v1/blocks/{height}?details=true") for height in itertools.count(1))
    approval = next(tx for block in blocks for tx in block["transactions_detail"] if tx["role"] == "upgrade")
    talk.use_account(chain, SecretKey.load(chain.folder / "node0/key"))
    talk.liar.decoys["approval"] = approval["id"]
    is_not_fooled(talk, Lie(lies.STALE, lies.decoy("approval")))
    talk.assertEqual({payment.nonce for payment in talk.liar.payments.values()}, {0})


def is_not_fooled_by_another_reference(talk):
    """The node answers for an unused reference with the record of a used one, and no proof."""
    forged = []

    def renamed(text, old, new):
        for spell in (str, lambda word: word.encode().hex(), lambda word: word.encode().hex("%")):
            text = text.replace(spell(old), spell(new))
        return text

    def answer(path, body):
        if (used := renamed(path, "INV2", "INV1")) != path and (found := talk.liar.get(used)):
            forged.append({name: found[name] for name in found if name not in ("proof", *lies.PROOF_FIELDS)})
            return 200, renamed(json.dumps(forged[-1]), "INV1", "INV2").encode()
        return talk.liar.answer(path, body)

    talk.begin(HONEST, answer=answer)
    talk.assert_decided(talk.pay(reference="INV1"), repeated=False)
    if talk.pay_in_a_hurry(reference="INV2").get("status") == "committed":
        talk.assert_paid(2)
    if not forged:
        raise TooSlow


def repeats_a_refusal(talk, code, passes_on, **setting):
    """A withheld payment reaches the node just before any new version of it."""
    talk.begin(Lie(lies.refused(code), nothing, passes_on), **setting)
    answer = talk.pay_in_a_hurry()
    if Verdict.read(answer).status != "committed":
        talk.liar.lie = Lie(on_arrival=lambda _: talk.liar.release())
        talk.assert_decided(talk.pay(), repeated=True if passes_on else None)
    talk.assert_paid(1)


def repeats_a_lasting_refusal(talk):
    """The node goes on refusing, but the nonce shows the payment."""
    talk.begin(Lie(lies.refused("insufficient_for_fee")))
    if Verdict.read(talk.pay_in_a_hurry()).status != "committed":
        talk.assert_decided(talk.pay(), repeated=True)
    talk.assert_paid(1)


def repeats_a_refusal_late(talk, passes_on):
    talk.use_own_clock()
    talk.begin(Lie(lies.refused("insufficient_for_fee"), nothing, passes_on))
    talk.pay_in_a_hurry()
    talk.stop_lying()
    talk.skip(LATE_SECONDS)
    if passes_on:
        talk.assertEqual(Verdict.read(talk.pay()).code, "already_sent")
    else:
        talk.assert_decided(talk.pay())
    talk.assert_paid(1)


def repeats_a_refusal_late_on_an_old_state(talk):
    """The node proves that the nonce is unused, with a state from before the payment."""
    path = f"/v1/accounts/{talk.payer.address}?proof=true"
    old_state = reply(talk.liar.get(path))
    talk.use_own_clock()
    lie = Lie(lies.refused("insufficient_for_fee"), nothing)
    talk.begin(lie, answer=lambda asked, body: old_state if asked == path else talk.liar.answer(asked, body))
    talk.pay_in_a_hurry()
    talk.skip(LATE_SECONDS)
    talk.pay_in_a_hurry()
    talk.assert_paid(1)


def is_refused_after_a_timeout(talk):
    """Only the refusal of a first attempt is reported without proof."""
    talk.time_out(SILENT)
    talk.liar.lie = Lie(lies.refused("insufficient_for_fee"), nothing)
    talk.assert_undecided(talk.pay_in_a_hurry())
    talk.stop_lying()
    talk.assert_decided(talk.pay(), repeated=True)
    talk.assert_paid(1)


def is_given_a_later_nonce(talk):
    """If the sender then moved to the lower nonce, the withheld payment would be next."""

    def answer(path, body):
        if path.startswith(f"/v1/accounts/{talk.payer.address}") and not talk.liar.payments:
            return reply(talk.liar.get(path) | {"next_nonce": 1})
        return talk.liar.answer(path, body)

    talk.begin(Lie(lies.refused("future_nonce"), nothing, passes_on=False), answer=answer)
    talk.assertNotEqual(talk.pay_in_a_hurry().get("status"), "committed")
    talk.stop_lying()
    talk.assert_decided(talk.pay())
    talk.assert_paid(1)


def racing(talk, lie, rival_operation):
    """Another app uses the nonce of the first payment, just before the node gets that."""

    def race(payment):
        if len(talk.liar.payments) == 1:
            talk.chain.commit(talk.payer, payment.nonce, rival_operation)

    return replace(lie, on_arrival=race)


def loses_a_race(talk, to_an_equal_payment=False, **setting):
    to = talk.recipient if to_an_equal_payment else talk.chain.faucet
    talk.begin(racing(talk, HONEST, Transfer(to.address, AMOUNT)), **setting)
    talk.assert_decided(talk.pay(), repeated=False)
    talk.assert_paid(1 + to_an_equal_payment)


def race_without_proof(talk):
    return racing(talk, Lie(by_nonce=nothing), Transfer(talk.chain.faucet.address, 1))


def loses_a_race_without_proof(talk):
    talk.time_out(race_without_proof(talk))
    talk.assert_paid(0)
    talk.stop_lying()
    talk.assert_decided(talk.pay())
    talk.assert_paid(1)


def gets_the_proof_of_a_race_elsewhere(talk):
    finds_the_result(talk, race_without_proof(talk), has_second_node=True)


def repeats_until_the_chain_resumes(talk):
    """Once the caller has the result, the same call is a new payment."""
    talk.time_out(STALLED)
    talk.assert_undecided(talk.pay_in_a_hurry())
    talk.liar.release()
    talk.stop_lying()
    talk.assert_decided(talk.pay(), repeated=True)
    talk.assert_paid(1)
    talk.assert_decided(talk.pay(), repeated=False)
    talk.assert_paid(2)


def pays_again_on_purpose(talk):
    talk.time_out(SILENT)
    talk.stop_lying()
    talk.assert_decided(talk.pay(again=True), repeated=False)
    talk.assert_paid(2)
    talk.assert_decided(talk.pay(), repeated=False)
    talk.assert_paid(3)


def pays_another_amount_in_between(talk):
    talk.time_out(SILENT)
    talk.stop_lying()
    talk.amount = FUNDS + 1
    talk.assert_decided(talk.pay())
    talk.amount = AMOUNT
    talk.assert_decided(talk.pay(), repeated=True)
    talk.assert_paid(1)


def repeats_every_few_minutes(talk):
    """The ten minutes count from the last attempt."""
    talk.use_own_clock()
    talk.time_out(SILENT)
    talk.skip(SOON_SECONDS)
    talk.assert_undecided(talk.pay_in_a_hurry())
    talk.skip(SOON_SECONDS)
    talk.stop_lying()
    talk.assert_decided(talk.pay(), repeated=True)
    talk.assert_paid(1)


def repeats_late(talk):
    talk.use_own_clock()
    talk.time_out(SILENT)
    talk.stop_lying()
    talk.skip(LATE_SECONDS)
    [id] = talk.liar.payments
    first = {"id": id, "status": "committed", "height": talk.chain.look_up(id)["height"]}
    for _ in range(2):
        answer = talk.pay()
        talk.assertEqual(Verdict.read(answer).code, "already_sent")
        talk.assertEqual((answer | answer["error"])["first"], first)
    talk.assert_paid(1)
    talk.assert_decided(talk.pay(again=True), repeated=False)
    talk.assert_paid(2)


def repeats_late_without_proof(talk):
    talk.use_own_clock()
    talk.time_out(SILENT)
    talk.skip(LATE_SECONDS)
    talk.assertEqual(Verdict.read(talk.pay()).code, "already_sent")
    talk.assert_paid(1)


def repeats_late_after_a_rival(talk):
    """The first call is proven to have paid nothing."""
    talk.use_own_clock()
    talk.time_out(STALLED)
    talk.chain.commit(talk.payer, 0, Transfer(talk.chain.faucet.address, 1))
    talk.stop_lying()
    talk.skip(LATE_SECONDS)
    talk.assert_decided(talk.pay(), repeated=False)
    talk.assert_paid(1)


def pays_many_at_once(talk, lie):
    talk.begin(lie)
    answers = talk.pay_many(EQUAL_PAYMENTS)
    for answer in answers:
        talk.assert_decided(answer, repeated=False)
    talk.assertEqual(len({answer["id"] for answer in answers}), EQUAL_PAYMENTS)
    talk.assert_paid(EQUAL_PAYMENTS)


def repeats_many_at_once(talk):
    """Each undecided call is taken over by one repeat."""
    talk.begin(SILENT)
    for answer in talk.pay_many(EQUAL_PAYMENTS // 2, talk.hurried_seconds):
        talk.assert_undecided(answer)
    talk.stop_lying()
    answers = talk.pay_many(EQUAL_PAYMENTS)
    for answer in answers:
        talk.assert_decided(answer)
    talk.assertEqual(len({answer["id"] for answer in answers}), EQUAL_PAYMENTS)
    talk.assert_paid(EQUAL_PAYMENTS)


def pays_a_list(talk, lie):
    """The node tells the truth about the transactions that only keep the list's progress."""
    (talk.desk / "rows.csv").write_text(f"to,amount\n{talk.recipient.address},{AMOUNT}\n")
    talk.liar.is_payment = lambda tx: Transfer(talk.recipient.address, AMOUNT) in tx.operations
    talk.liar.decoys["earlier nonce"] = talk.chain.fund(talk.payer)
    talk.begin(lie)
    words = ("tx", "pay", talk.desk / "rows.csv", "--label", "rows", "--key", talk.key_file)
    talk.assertIn(talk.run_command(*words, seconds=talk.hurried_seconds)[0], (0, 1, 5) if lie.passes_on else (1, 5))
    talk.stop_lying()
    talk.assertEqual(talk.run_command(*words)[0], 0)
    talk.assert_paid(1)


def sends_a_signed_file(talk, lie):
    talk.begin(lie)
    transfer = ("transfer", talk.payer.address, talk.recipient.address, AMOUNT, "--key", talk.key_file)
    (talk.desk / "signed.json").write_text(json.dumps(talk.run_command("tx", *transfer, "--sign-only")[1]))
    talk.assertIn(talk.run_command("tx", "send", talk.desk / "signed.json", seconds=talk.hurried_seconds)[0], (1, 5))
    talk.assert_paid(1)


def rows(script, table, *names, suffix="", **arguments):
    return {name + suffix: partial(script, lie=table[name], **arguments) for name in names or table}


TOO_MUCH = {"amount": FUNDS + 1}
SECOND = {"has_second_node": True, "suffix": ", with a second node"}
NO_TRUST = {"trusts": False, "suffix": ", without a root of trust"}
CONVERSATIONS: dict[str, Callable[[Talk], None]] = {
    "a timeout, and repeats until the chain resumes": repeats_until_the_chain_resumes,
    "a timeout, and a repeat every few minutes": repeats_every_few_minutes,
    "a timeout, and `again`": pays_again_on_purpose,
    "a timeout, another payment, and a repeat": pays_another_amount_in_between,
    "a timeout, and a late repeat": repeats_late,
    "a timeout, and a late repeat without proof": repeats_late_without_proof,
    "a timeout, and a refusal of the repeat": is_refused_after_a_timeout,
    "a lasting refusal of what is passed on, and a repeat": repeats_a_lasting_refusal,
    "a refusal, and a late repeat": partial(repeats_a_refusal_late, passes_on=False),
    "a refusal of what is passed on, and a late repeat": partial(repeats_a_refusal_late, passes_on=True),
    "a refusal of what is passed on, and a late repeat on an old state": repeats_a_refusal_late_on_an_old_state,
    "a false next nonce, and then future_nonce": is_given_a_later_nonce,
    "a timeout, a rival, and a late repeat": repeats_late_after_a_rival,
    "equal payments time out, and more follow at once": repeats_many_at_once,
    "equal payments at once": partial(pays_many_at_once, lie=HONEST),
    "equal payments at once, all called stale": partial(pays_many_at_once, lie=Lie(lies.STALE)),
    "a race": loses_a_race,
    "a race, without a root of trust": partial(loses_a_race, trusts=False),
    "a race against an equal payment": partial(loses_a_race, to_an_equal_payment=True),
    "a race without proof": loses_a_race_without_proof,
    "a race without proof, with a second node": gets_the_proof_of_a_race_elsewhere,
    "stale_nonce, and the payer's approval of an upgrade": is_not_fooled_by_an_approval,
    "a reference, and the record of another one": is_not_fooled_by_another_reference,
    **{
        f"{code} for a payment that is passed on {'at once' if passes_on else 'later'}": partial(
            repeats_a_refusal, code=code, passes_on=passes_on
        )
        for code in ("insufficient_for_fee", "invalid_signature")
        for passes_on in (True, False)
    },
    **rows(finds_the_result, lies.WITH_A_PROOF),
    **rows(is_not_fooled, lies.ABOUT_A_SUCCESS | lies.ABOUT_A_WITHHELD_ONE),
    **rows(is_not_fooled, lies.ABOUT_A_FAILURE, **TOO_MUCH),
    **rows(is_not_fooled_by_decoys, lies.WITH_DECOYS),
    **rows(is_not_fooled, lies.ABOUT_A_SUCCESS, "stale_nonce, and a rival in a forged block", **NO_TRUST),
    **rows(is_not_fooled, lies.ABOUT_A_FAILURE, "called committed in a forged block", **TOO_MUCH, **NO_TRUST),
    **rows(finds_the_result, lies.ABOUT_A_SUCCESS, *lies.ABOUT_THE_NONCE, **SECOND),
    **rows(finds_the_result, lies.ABOUT_A_SUCCESS, "pending for ever", **SECOND),
    **rows(finds_the_result, lies.ABOUT_A_SUCCESS, "called failed", "a missing path", "a false path", **SECOND),
    **rows(finds_the_result, lies.ABOUT_A_WITHHELD_ONE, **SECOND),
    **rows(finds_the_result, lies.ABOUT_A_FAILURE, "called committed in a forged block", **TOO_MUCH, **SECOND),
}

IN_A_LIST = {"suffix": ", in a list"}
SIGNED = {"suffix": ", for a signed file"}
OF_COMMANDS_ONLY: dict[str, Callable[[Talk], None]] = {
    **rows(pays_a_list, lies.ABOUT_A_SUCCESS, *lies.ABOUT_THE_NONCE, "called failed, also in its path", **IN_A_LIST),
    **rows(pays_a_list, lies.ABOUT_A_WITHHELD_ONE, **IN_A_LIST),
    **rows(pays_a_list, lies.WITH_DECOYS, "withheld, and called committed with another's proof", **IN_A_LIST),
    **rows(sends_a_signed_file, lies.ABOUT_A_SUCCESS, "stale_nonce with a false replaced_by", "expired", **SIGNED),
}


class Conversations(Scene):
    @classmethod
    def prepare(cls):
        cls.chain = Chain(cls.program, "testnet")

    def converse(self, name, script):
        for seconds in HURRIED_SECONDS:
            with ExitStack() as cleanup:
                talk = Talk(self.program, self.chain, cleanup, name, seconds)
                try:
                    return script(talk)
                except TooSlow:
                    continue
                except Exception as error:
                    lines = [line for line, _ in itertools.groupby(talk.liar.transcript)]
                    error.add_note("\n".join(lines if len(lines) < 30 else [*lines[:14], "...", *lines[-14:]]))
                    raise
        self.fail("no payment has reached the node")

    def check(self, name, table=CONVERSATIONS):
        with ThreadPoolExecutor(AT_ONCE) as pool:
            tasks = {title: pool.submit(self.converse, name, script) for title, script in table.items()}
        for title, task in tasks.items():
            with self.subTest(title):
                task.result()

    def test_commands(self):
        self.check("commands", CONVERSATIONS | OF_COMMANDS_ONLY)

    def test_rust(self):
        self.check("rust")

    def test_python(self):
        self.check("python")

    def test_javascript(self):
        self.check("javascript")
