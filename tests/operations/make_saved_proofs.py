"""Writes `docs/vectors/saved-proofs.json` from a testnet, with the results of `tintype verify answer`.

The files of release 0.1.7 stay as they are, because users have saved such files.
"""

import json
from collections.abc import Iterator
from typing import Any

from harness.program import BURNER, ROOT, Program, binary, fetch, sandbox
from harness.scene import LAST_VALID, PAYEE

from tintype import Client, Genesis, Operation, Put, SecretKey, Sender, Transaction, Transfer, call, deploy

# A name, an answer, a text in it with its replacement, and the error if there must be one.
type Edit = tuple[str, str, str, str, str | None]

FILE = ROOT / "docs/vectors/saved-proofs.json"
KEPT = "0.1.7 "
FALSE, INCOMPLETE, UNREADABLE = "verification_failed", "unverified", "bad_answer"
RESULT_FIELDS = ("height", "state_root", "block_hash", "time", "proven", "not_proven")
# Its method `burn` returns at once.
IDLER = BURNER.replace(bytes.fromhex("03400c000b"), bytes.fromhex("0101010101"))


def replace_validator(program: Program, old: str, new: str, options: str = "") -> int:
    """Returns the first height without the old validator."""
    program(f"testnet add {new} --validator {options}")
    height = int(program(f"tx validator remove {old}")["height"]) + 2
    program.reach(f"testnet/{new}", height)
    program(f"testnet stop {old}")
    return height


def save_answers(program: Program) -> dict[str, Any]:
    program.start_testnet("--validators 1 --snapshot-interval 10")
    program("tx parameter block_bytes_max 8192 transaction_bytes_max 4096 value_bytes_max 1024")
    early = program("tx transfer alice bob 1 --reference EARLY")
    saved = {"early payment": program(f"query tx {early['id']} --proof")}
    saved["genesis account"] = program("query account alice --height 0 --proof")
    replace_validator(program, "node0", "second", "--sync blocks")
    replace_validator(program, "second", "third", "--sync blocks")
    url = program.url("testnet/third")
    client = Client(url, trust=Genesis.load(program.folder / "testnet/genesis.json"))
    key = SecretKey.load(program.folder / "testnet/keys/carol")
    sender = Sender(client, key)
    sender.send(deploy("idler", IDLER))
    # These fill more than ten blocks, so the last one is pending at a snapshot height.
    transfers: tuple[Operation, ...] = (Transfer(key.address, 1),) * 64
    contents = [transfers] * 40 + [transfers[:1]] * 8 + [(call("idler", "none"),)]
    nonces = enumerate(contents, client.account(key.address).nonce)
    sent = [Transaction.sign(key, client.chain_id(), nonce, LAST_VALID, one) for nonce, one in nonces]
    fetch(f"{url}/v1/transactions", [{"transaction": one.encoded.hex()} for one in sent])
    pictured = (fetch(f"{url}/v1/transactions/{sent[-1].id}?wait=30")["height"] - 1) // 10 * 10
    program.reach("testnet/third", pictured + 3)
    saved["pending"] = program(f"picture prove {sent[-1].id} {pictured}")
    small = (program(f"query tx {one.id} --proof") for one in sent[40:-1])
    saved["one of many"] = max(small, key=lambda answer: len(answer["inclusion"]["path"]))
    program("tx space create notes --from carol")
    sender = Sender(client, key)
    called = sender.send(call("idler", "burn", {"share": 0.5, "large": 2**70}))
    written = sender.send(Put("notes", b"\xff", b"\xfe"))
    paid = program("tx transfer alice bob 5 --reference INV-7 --memo rent")
    lines = {"payment": f"tx {paid['id']}", "call": f"tx {called.id}", "failure": f"tx {sent[-1].id}"}
    lines |= {"put": f"tx {written.id}", "block": f"block {paid['height']}", "record": "record notes ff --hex"}
    lines |= {one.split()[0]: one for one in ("account alice", "space notes", "reference alice INV-7", "validators")}
    saved |= {kind: program(f"query {line} --proof") for kind, line in lines.items()}
    for line in (f"account {PAYEE}", "record notes none", "space none", "reference alice INV-8"):
        saved[f"no {line.split()[0]}"] = program(f"query {line} --proof", 3)
    saved["parameters"] = fetch(f"{url}/v1/parameters?proof=true")
    saved["failure from the API"] = fetch(f"{url}/v1/transactions/{sent[-1].id}?proof=true")
    saved["failure from the API"]["trust_path"] = saved["failure"]["trust_path"]
    program("snapshot take")
    program("testnet down")
    program(f"restore testnet/third --dir new --validators 1 --base-port {program.reserve_ports()}")
    saved["past payment"] = program(f"query tx {early['id']} --proof --dir new")
    saved["past reference"] = program("query reference alice EARLY --proof --dir new")
    return saved


def edits(saved: dict[str, Any]) -> list[Edit]:
    """The edits that apply to the files of every release."""
    payment, path = saved["payment"], saved["payment"]["trust_path"]
    signature = certified(payment)["certificate"]["signatures"][0]["signature"]
    steps, past_steps = compact(path["light_blocks"]), saved["past payment"]["trust_path"]["light_blocks"]
    balance, own_block = saved["account"]["balance"], compact(saved["reference"]["applied_in"])
    early_block = compact(certified(saved["early payment"]))
    return [
        ("another amount", "payment", '"amount":5,"kind":"transfer"', '"amount":500,"kind":"transfer"', FALSE),
        ("another memo", "payment", '"memo":"rent"', '"memo":"gift"', FALSE),
        ("another memo in a block", "block", '"memo":"rent"', '"memo":"gift"', FALSE),
        ("a failure as a success", "failure", '"status":"failed"', '"status":"committed"', FALSE),
        ("another outcome", "block", '"outcomes":["applied"', '"outcomes":["not_the_owner"', FALSE),
        ("another count of sent transactions", "block", '"sent_transactions":', '"sent_transactions":9', FALSE),
        ("another balance", "account", f'"balance":{balance}', f'"balance":{balance + 1}', FALSE),
        ("other arguments", "call", '"share":0.5', '"share":0.25', FALSE),
        ("another reference", "reference", '"reference":"INV-7"', '"reference":"INV-8"', FALSE),
        ("the time of another block", "reference", own_block, early_block, FALSE),
        ("a denied reference", "no reference", '"reference":"INV-8"', '"reference":"INV-7"', FALSE),
        ("a denied space", "no space", '"space":"none"', '"space":"notes"', FALSE),
        ("a forged signature", "payment", signature, signature[::-1], FALSE),
        ("another pending transaction", "pending", saved["pending"]["transaction"] + '"', payment["id"] + '"', FALSE),
        ("a path that turns round", "past payment", compact(past_steps), compact(past_steps[:1] * 2), FALSE),
        ("a path without its steps", "payment", steps, "[]", INCOMPLETE),
        ("a past path without its steps", "past payment", compact(past_steps), "[]", INCOMPLETE),
        ("no path", "payment", compact(path), "null", INCOMPLETE),
        ("no proof", "account", '"proof":', '"lost":', INCOMPLETE),
        ("no receipt", "call", '"receipt_page":', '"lost":', INCOMPLETE),
        ("a repeated field", "account", '"balance":', '"balance":1,"balance":', UNREADABLE),
        ("two kinds at once", "account", '"balance":', '"transactions":[],"balance":', UNREADABLE),
        ("a further field", "account", '"balance":', '"audited":true,"balance":', None),
        ("other words for an absence", "no space", '"message":"', '"message":"not ', None),
        ("a reference without its block", "reference", own_block, "null", None),
    ]


def inclusion_edits(saved: dict[str, Any]) -> list[Edit]:
    own, called = saved["one of many"]["inclusion"], saved["call"]["inclusion"]
    path, page = own["path"], called["receipt_page"]
    changes = {
        "a false inclusion": {"path": path[::-1]},
        "a shortened inclusion": {"path": path[:-64]},
        "a lengthened inclusion": {"path": path + path[:64]},
        "an inclusion in another order": {"path": path[64:] + path[:64]},
        "another index": {"index": own["index"] ^ 1},
        "an index beyond the block": {"index": own["index"] + 1024},
        "another count": {"count": own["count"] + 1},
        "another outcome in the inclusion": {"outcome": "insufficient_balance"},
    }
    page_changes = {
        "a receipt with a false path": {"path": page["path"][::-1]},
        "a receipt of another block": {"transaction": saved["failure"]["inclusion"]["receipt_page"]["transaction"]},
    }
    header, early_header = (compact(saved[name]["header"]) for name in ("payment", "early payment"))
    return [
        *((name, "one of many", compact(own), compact(own | change), FALSE) for name, change in changes.items()),
        *((name, "call", compact(page), compact(page | change), FALSE) for name, change in page_changes.items()),
        ("the header of another block", "payment", header, early_header, FALSE),
        ("no inclusion", "payment", '"inclusion":', '"lost":', INCOMPLETE),
        ("no header", "payment", '"header":', '"lost":', INCOMPLETE),
        ("both an inclusion and a block", "payment", '"inclusion":', '"block":{},"inclusion":', UNREADABLE),
        ("an added name", "validators", '"address":', '"name":"bank","address":', None),
        ("added movements", "payment", '"nonce":', '"movements":[],"nonce":', FALSE),
    ]


def node_word_edits(saved: dict[str, Any]) -> list[Edit]:
    """Edits of the fields that only the files of earlier releases have."""
    transfer, deposit = saved["payment"]["movements"]
    sender, payee = transfer["from"], transfer["to"]
    fee = transfer | {"kind": "fee"}
    false_movements = {
        "a larger movement": [transfer | {"amount": 5000}, deposit],
        "a movement to another account": [transfer | {"to": sender}, deposit],
        "a repeated movement": [transfer, transfer, deposit],
        "a missing movement": [deposit],
        "a deposit that pays": [transfer, deposit | {"to": payee}],
        "a refund that pays": [transfer, transfer | {"kind": "refund"}],
        "a payout without a program": [transfer, transfer | {"kind": "payout"}],
        "an unknown movement": [transfer, transfer | {"kind": "gift"}],
        "a movement that is not the fee": [transfer, fee],
        "movements that are no list": 5000,
    }
    own, none, larger = compact([transfer, deposit]), '"movements":[]', false_movements["a larger movement"]
    failed = f'"message":{compact(saved["failure"]["message"])},"movements"'
    return [
        *((name, "payment", own, compact(movements), FALSE) for name, movements in false_movements.items()),
        ("a larger movement in a block", "block", own, compact(larger), FALSE),
        ("a movement of a failure", "failure", none, f'"movements":{compact([deposit])}', FALSE),
        ("another fee", "payment", '"fee":0', '"fee":7', FALSE),
        ("another message", "payment", '"message":"applied"', '"message":"paid 5000"', FALSE),
        ("a failure in the words of a success", "failure", failed, '"message":"applied","movements"', FALSE),
        ("a failed operation of a success", "payment", '"fee":', '"failed_operation":0,"fee":', FALSE),
        ("a failed operation that it lacks", "failure", '"failed_operation":0', '"failed_operation":1', FALSE),
        ("no block", "payment", '"block":{"', '"lost":{"', INCOMPLETE),
        ("another deposit", "payment", own, compact([transfer, deposit | {"amount": 9}]), None),
        ("other words for a failure", "failure", failed, '"message":"no luck","movements"', None),
        ("another name", "validators", '"name":"third"', '"name":"bank"', None),
    ]


def certified(transaction: Any) -> dict[str, Any]:
    return {name: transaction.get("block", transaction)[name] for name in ("header", "certificate")}


def compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def cases(texts: dict[str, str], prefix: str) -> Iterator[tuple[dict[str, Any], str | None]]:
    """The vectors for the files of one release, each with the error if there must be one."""
    saved = {name: json.loads(text) for name, text in texts.items()}
    first, restored = f"{prefix}first", f"{prefix}restored"
    trusts = {name: restored if name.startswith("past") else first for name in saved}
    header = saved["parameters"]["header"]
    trusts["parameters"] = f"{header['height']}:{saved['parameters']['certificate']['block']}"
    own_block = f"{saved['payment']['height']}:{saved['payment']['block_hash']}"
    unedited: list[tuple[str, str, str, str | None]] = [
        *((name, name, trusts[name], None) for name in saved),
        ("its own block", "payment", own_block, None),
        ("another block", "early payment", own_block, INCOMPLETE),
        ("a false block", "payment", f"{saved['payment']['height']}:{'00' * 32}", FALSE),
        ("the genesis after a restore", "account", restored, INCOMPLETE),
        ("the genesis before a restore", "past reference", first, INCOMPLETE),
        ("an answer of the API after a change", "parameters", first, INCOMPLETE),
    ]
    for name, answer, trust, error in unedited:
        yield {"name": prefix + name, "answer": prefix + answer, "trust": trust}, error
    for name, answer, old, new, error in edits(saved) + (node_word_edits if prefix else inclusion_edits)(saved):
        assert old in texts[answer], name
        yield {"name": prefix + name, "answer": prefix + answer, "replace": [old, new], "trust": trusts[answer]}, error


def result_of(program: Program, document: Any, vector: dict[str, Any]) -> Any:
    old, new = vector.get("replace", ("", ""))
    genesis = document["genesis"].get(vector["trust"])
    (program.folder / "answer.json").write_text(document["answers"][vector["answer"]].replace(old, new, 1))
    (program.folder / "trusted.json").write_text(genesis or "")
    option = "--genesis trusted.json" if genesis else f"--trust {vector['trust']}"
    code, report = program.run(f"verify answer answer.json {option} --no-strict --dir nowhere")
    return report["error"]["code"] if code else {name: report[name] for name in RESULT_FIELDS}


def main() -> None:
    before = json.loads(FILE.read_text())
    document: dict[str, Any] = {
        part: {name: text for name, text in before[part].items() if name.startswith(KEPT)}
        for part in ("genesis", "answers")
    }
    kept = {name.removeprefix(KEPT): text for name, text in document["answers"].items()}
    with sandbox(binary()) as program:
        texts = {name: compact(answer) for name, answer in save_answers(program).items()}
        document["answers"] |= texts
        for name, folder in {"first": "testnet", "restored": "new"}.items():
            document["genesis"][name] = compact(program.read(f"{folder}/genesis.json"))
        document["vectors"] = []
        for vector, error in (*cases(texts, ""), *cases(kept, KEPT)):
            result = result_of(program, document, vector)
            assert result == error or (error is None and isinstance(result, dict)), (vector["name"], result)
            document["vectors"].append(vector | {"result": result})
    FILE.write_text(json.dumps(document, indent=1) + "\n")


if __name__ == "__main__":
    main()
