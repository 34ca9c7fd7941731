"""Steps in which apps pay under a reference: killed in the middle, twice at once, and much later again."""

import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from model import note, text_of
from orders import RowList, Verdict
from promises import Promise, expect
from sending import a_payment, an_operation, can_govern, can_send, govern, somebody
from sheets import write_sheet
from users import CommandLine, Library, User
from world import LAST_VALID, PATIENT_SECONDS, PEOPLE, World, step

from tintype import Transaction, Transfer

MEMOS = ("rent", "x;=1+1;", "<b>März</b>", "m" * 256)
# A payment takes about this long, so a kill falls before, into or after it.
KILL_SECONDS_MAX = 0.12
WAIT_SECONDS = 3


def has_references(world: World) -> bool:
    return can_send(world) and world.chain.state.protocol >= 11


def reference_of(invoice: Transaction) -> tuple[str, str]:
    return invoice.sender, text_of("reference", invoice.operations) or ""


def payer_of(world: World, invoice: Transaction) -> str:
    return next(name for name in PEOPLE if world.address(name) == invoice.sender)


def request_for(world: World, invoice: Transaction, user: User) -> dict[str, Any]:
    payer, first = payer_of(world, invoice), invoice.operations[0]
    order = world.request_for(world.draft(payer, invoice.operations[:-1]))
    order |= {"reference": reference_of(invoice)[1], "again": False}
    if isinstance(first, Transfer) and world.chain.state.settings.has_unit and world.has_caught_up():
        order |= {"typed": f"{first.amount // 100}.{first.amount % 100:02}EUR", "raw": False}
    world.note(f"{payer} sends {order['reference']} with {user.name}: {invoice.operations!s:.130}")
    seconds = PATIENT_SECONDS if world.serves_users() else 1
    return {"key": str(world.key_files[payer]), "orders": [order], "seconds": seconds, "valid_for": None, "waits": True}


def send_and_kill(world: World, invoice: Transaction) -> None:
    user, delay = world.user(), world.random.uniform(0, KILL_SECONDS_MAX)
    request, nowhere = request_for(world, invoice, user), subprocess.DEVNULL
    if isinstance(user, Library):
        # The app has started when it answers.
        user.ask("account", name=invoice.sender)
        print(json.dumps({"do": "send", **request}), file=user.process.stdin, flush=True)
        time.sleep(delay)
        world.libraries.pop(user.name).close()
    elif isinstance(user, CommandLine):
        words = map(str, (world.program.binary, *user.place, *user.words_for(request["orders"][0], request["key"])))
        with subprocess.Popen(list(words), env=world.program.env, stdout=nowhere, stderr=nowhere) as process:
            time.sleep(delay)
            process.kill()
    world.note("  it is killed")


def send(world: World, invoice: Transaction) -> None:
    """Through one user, or two at once. The model refuses a second effect; this judges what they are told."""
    chain, users = world.chain, [world.user(), world.command_line()][: world.random.choice((1, 2))]
    chain.advance()
    before, is_calm = chain.state.references.get(reference_of(invoice)), world.is_calm() and world.has_caught_up()
    requests = [request_for(world, invoice, user) for user in users]
    with ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda user, request: user.ask("send", **request)[0], users, requests))
    chain.advance()
    first = chain.state.references.get(reference_of(invoice))
    is_same = first is not None and chain.executed[first[0]].transaction.operations == invoice.operations
    for answer in answers:
        verdict = Verdict.read(answer)
        world.note(f"  {verdict.status} {verdict.code or ''}, repeated: {answer.get('repeated')}")
        if verdict.status == "committed":
            is_true = is_same and (verdict.id, verdict.height) == first and (answer["repeated"] or not before)
        elif verdict.code == "already_approved":
            is_true = first is not None and not is_same
        else:
            is_true = not (before and is_calm) and not (first and verdict.height and first[1] <= verdict.height)
        expect(is_true, Promise.REFERENCE, f"the chain has {first}, but a user is told {answer}")
    firsts = [answer for answer in answers if answer.get("repeated") is False and "error" not in answer]
    expect(len(firsts) <= 1, Promise.REFERENCE, f"two users are told that they have paid: {firsts}")
    if first and is_calm and world.has_caught_up():
        found = users[0].ask("reference", account=invoice.sender, name=reference_of(invoice)[1])
        said = found.get("id"), found.get("height"), found.get("verified")
        expect(said == (*first, True), Promise.REFERENCE, f"the chain has {first}, but the lookup gives {found}")


def new_invoice(world: World, payer: str, text: str) -> Transaction:
    with_memo = [a_payment(world, payer), note("memo", world.random.choice(MEMOS))]
    operations = world.random.choice((with_memo, with_memo, [an_operation(world, payer)]))
    world.orders.invoices.append(world.draft(payer, [*operations, note("reference", text)]))
    return world.orders.invoices[-1]


@step(5, has_references)
def pay_invoice(world: World) -> None:
    invoice = new_invoice(world, somebody(world), world.new_folder("INV ü%").name + "/..")
    if world.random.random() < 0.6:
        send_and_kill(world, invoice)
    send(world, invoice)


@step(4, lambda world: has_references(world) and world.orders.invoices)
def repeat_invoice(world: World) -> None:
    """Whatever has happened since. Sometimes other operations come under the same reference."""
    invoice = world.random.choice(world.orders.invoices)
    if world.random.random() < 0.3:
        invoice = new_invoice(world, payer_of(world, invoice), reference_of(invoice)[1])
    send(world, invoice)


@step(3, lambda world: has_references(world) and world.serves_users())
def post_invoice(world: World) -> None:
    """An app without a library signs by itself, and posts with `?wait=`. It retries, and may sign again for that."""
    random, invoices = world.random, world.orders.invoices
    if invoices and random.random() < 0.5:
        invoice = random.choice(invoices)
    else:
        invoice = new_invoice(world, somebody(world), world.new_folder("posted").name)
    payer, signed = payer_of(world, invoice), None
    for retry in ("first", *random.choices(("same bytes", "same operations", "other operations"), k=2)):
        node = random.choice(world.entrances())
        if retry == "other operations":
            invoice = new_invoice(world, payer, reference_of(invoice)[1])
        if signed is None or retry != "same bytes":
            nonce = (node.get(f"accounts/{invoice.sender}") or {}).get("next_nonce", 0)
            world.names += 1
            signed = world.draft(payer, invoice.operations, nonce, LAST_VALID + world.names)
        world.chain.advance()
        is_known = signed.id in world.chain.executed and world.has_caught_up([node]) and not node.clock
        world.note(f"{payer} posts {reference_of(invoice)[1]} to {node.name} ({retry}): {invoice.operations!s:.130}")
        answers = node.get(f"transactions?wait={WAIT_SECONDS}", [signed.encoded.hex()])
        expect(answers or not world.is_calm(), Promise.REFERENCE, f"{node.name} gives no result for a waiting post")
        for answer in answers or ():
            world.note(f"  {answer['status']} {answer['code'] or ''}, repeated: {answer.get('repeated')}")
            judge_posted(world, signed, answer, is_known)


def judge_posted(world: World, signed: Transaction, answer: Any, is_known: bool) -> None:
    """`is_known` says that the node had the transaction in a block before the request."""
    chain = world.chain
    chain.advance()
    first, found = chain.state.references.get(reference_of(signed)), chain.executed.get(signed.id)
    named = answer.get("first") and (answer["first"]["id"], answer["first"]["height"])
    is_same = first is not None and chain.executed[first[0]].transaction.operations == signed.operations
    holds: list[object] = [not named or (named, answer["repeated"]) == (first, is_same)]
    holds.append(named or not answer.get("repeated"))
    if answer["status"] == "pending":
        holds.append(answer["elapsed_ms"] >= 1000 * WAIT_SECONDS - 1)
    if answer["status"] == "failed":
        holds.append(answer["code"] == answer["failure"] != "already_approved")
    if answer["height"]:
        outcome = Verdict.read(answer).code or "applied"
        holds.append(found and (found.height, found.effect.outcome) == (answer["height"], outcome))
        holds.append(named or not (outcome == "already_approved" or outcome == "applied" and is_known))
    expect(all(holds), Promise.REFERENCE, f"the chain has {first}, but a node answers {answer}")


@step(2, has_references)
def pay_invoices_in_list(world: World) -> None:
    """One may be paid alone before the list, and `repeat_invoice` sends them after it.

    A column `reference` records its references with no option, but stops at one that was used before.
    """
    payer, column = somebody(world), world.random.choice(("invoice", "reference"))
    stem = world.new_folder("invoices")
    invoices = []
    rows: list[dict[str, object]] = []
    for number in range(3):
        payment = Transfer(world.address(somebody(world)), world.random.randrange(100))
        rows.append({"to": payment.to, "amount": payment.amount, column: f"{stem.name}/{number}"})
        invoices.append(world.draft(payer, [payment, note("reference", f"{stem.name}/{number}")]))
    world.orders.invoices += invoices
    world.orders.labels.append(RowList(world.address(payer), stem.name, ()))
    if column == "invoice" or world.random.random() < 0.3:
        send(world, world.random.choice(invoices))
    used = {reference_of(invoice) for invoice in invoices} & world.chain.state.references.keys()
    must_stop = column == "reference" and used and world.is_calm() and world.has_caught_up()
    options = ["--label", stem.name, "--key", world.key_files[payer], "--yes", "--new-address", "--raw"]
    options += ["--reference-column", column] if column == "invoice" else []
    options += ["--timeout", PATIENT_SECONDS if world.serves_users() else 1]
    answer = world.command_line().run("tx", "pay", write_sheet(stem, rows, world.random), *options)
    world.note(f"{payer} pays {stem.name} as a list: {answer.get('error', 'done')!s:.200}")
    world.chain.advance()
    if must_stop:
        now_used = {reference_of(invoice) for invoice in invoices} & world.chain.state.references.keys()
        expect("error" in answer and now_used == used, Promise.REFERENCE, f"{used} is used, but a list says {answer}")
        return
    for row in answer.get("results", ()):
        first = world.chain.state.references.get(reference_of(invoices[row["row"] - 1]))
        is_done = row["status"] in ("done", "already_done")
        is_true = (row["id"], row["height"]) == first if is_done else row["code"] != "reference_used"
        expect(is_true, Promise.REFERENCE, f"the chain has {first}, but a list says {row}")


@step(2, lambda world: can_govern(world) and has_references(world) and not world.chain.state.approved.has_unit)
def set_unit(world: World) -> None:
    govern(world, "unit", "EUR", "--decimals", 2)
    expect(world.chain.state.settings.has_unit, Promise.ONCE, "the unit is not in force")
