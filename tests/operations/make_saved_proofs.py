"""Writes `docs/vectors/saved-proofs.json` from a testnet, with the results of `tintype verify answer`."""

import json
from typing import Any

from harness.program import BURNER, ROOT, Program, binary, fetch, sandbox
from harness.scene import LAST_VALID, PAYEE

from tintype import Client, Genesis, Operation, Put, SecretKey, Sender, Transaction, Transfer, call, deploy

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
    contents = [transfers] * 40 + [(call("idler", "none"),)]
    nonces = enumerate(contents, client.account(key.address).nonce)
    sent = [Transaction.sign(key, client.chain_id(), nonce, LAST_VALID, one) for nonce, one in nonces]
    fetch(f"{url}/v1/transactions", [{"transaction": one.encoded.hex()} for one in sent])
    pictured = (fetch(f"{url}/v1/transactions/{sent[-1].id}?wait=30")["height"] - 1) // 10 * 10
    program.reach("testnet/third", pictured + 3)
    saved["pending"] = program(f"picture prove {sent[-1].id} {pictured}")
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
    program("snapshot take")
    program("testnet down")
    program(f"restore testnet/third --dir new --validators 1 --base-port {program.reserve_ports()}")
    saved["past payment"] = program(f"query tx {early['id']} --proof --dir new")
    saved["past reference"] = program("query reference alice EARLY --proof --dir new")
    return saved


def edits(saved: dict[str, Any]) -> list[tuple[str, str, str, str, str | None]]:
    """Each has a name, an answer, a text in it with its replacement, and the error if there must be one."""
    payment, path = saved["payment"], saved["payment"]["trust_path"]
    signature = payment["block"]["certificate"]["signatures"][0]["signature"]
    steps, past_steps = compact(path["light_blocks"]), saved["past payment"]["trust_path"]["light_blocks"]
    balance, own_block = saved["account"]["balance"], compact(saved["reference"]["applied_in"])
    early_block = {name: saved["early payment"]["block"][name] for name in ("header", "certificate")}
    return [
        ("another amount", "payment", '"amount":5,"kind"', '"amount":500,"kind"', FALSE),
        ("another memo", "payment", '"memo":"rent"', '"memo":"gift"', FALSE),
        ("a failure as a success", "failure", '"status":"failed"', '"status":"committed"', FALSE),
        ("another outcome", "block", '"outcomes":["applied"', '"outcomes":["not_the_owner"', FALSE),
        ("another balance", "account", f'"balance":{balance}', f'"balance":{balance + 1}', FALSE),
        ("other arguments", "call", '"share":0.5', '"share":0.25', FALSE),
        ("another reference", "reference", '"reference":"INV-7"', '"reference":"INV-8"', FALSE),
        ("the time of another block", "reference", own_block, compact(early_block), FALSE),
        ("a denied reference", "no reference", '"reference":"INV-8"', '"reference":"INV-7"', FALSE),
        ("a denied space", "no space", '"space":"none"', '"space":"notes"', FALSE),
        ("a forged signature", "payment", signature, signature[::-1], FALSE),
        ("another pending transaction", "pending", saved["pending"]["transaction"] + '"', payment["id"] + '"', FALSE),
        ("a path that turns round", "past payment", compact(past_steps), compact(past_steps[:1] * 2), FALSE),
        ("a path without its steps", "payment", steps, "[]", INCOMPLETE),
        ("a past path without its steps", "past payment", compact(past_steps), "[]", INCOMPLETE),
        ("no path", "payment", compact(path), "null", INCOMPLETE),
        ("no proof", "account", '"proof":', '"lost":', INCOMPLETE),
        ("no block", "payment", '"block":{"', '"lost":{"', INCOMPLETE),
        ("no receipt", "call", '"receipt_page":', '"lost":', INCOMPLETE),
        ("a repeated field", "account", '"balance":', '"balance":1,"balance":', UNREADABLE),
        ("two kinds at once", "account", '"balance":', '"transactions":[],"balance":', UNREADABLE),
        ("a further field", "account", '"balance":', '"audited":true,"balance":', None),
        ("another name", "validators", '"name":"third"', '"name":"bank"', None),
        ("a reference without its block", "reference", own_block, "null", None),
    ]


def compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def result_of(program: Program, text: str, trust: str) -> Any:
    (program.folder / "answer.json").write_text(text)
    option = {"first": "--genesis testnet/genesis.json", "restored": "--genesis new/genesis.json"}.get(trust)
    code, report = program.run(f"verify answer answer.json {option or f'--trust {trust}'} --dir nowhere")
    return report["error"]["code"] if code else {name: report[name] for name in RESULT_FIELDS}


def main() -> None:
    with sandbox(binary()) as program:
        saved = save_answers(program)
        texts = {name: compact(answer) for name, answer in saved.items()}
        trusts = {name: "restored" if name.startswith("past") else "first" for name in saved}
        header = saved["parameters"]["header"]
        trusts["parameters"] = f"{header['height']}:{saved['parameters']['certificate']['block']}"
        own_block = f"{saved['payment']['height']}:{saved['payment']['block_hash']}"
        cases: list[tuple[dict[str, Any], str | None]] = [
            ({"name": name, "answer": name, "trust": trusts[name]}, None) for name in saved
        ]
        others = [
            ("its own block", "payment", own_block, None),
            ("another block", "early payment", own_block, INCOMPLETE),
            ("a false block", "payment", f"{saved['payment']['height']}:{'00' * 32}", FALSE),
            ("the genesis after a restore", "account", "restored", INCOMPLETE),
            ("the genesis before a restore", "past reference", "first", INCOMPLETE),
            ("an answer of the API after a change", "parameters", "first", INCOMPLETE),
        ]
        cases += [({"name": name, "answer": answer, "trust": trust}, error) for name, answer, trust, error in others]
        for name, answer, old, new, error in edits(saved):
            assert old in texts[answer], name
            cases.append(({"name": name, "answer": answer, "replace": [old, new], "trust": trusts[answer]}, error))
        vectors = []
        for vector, error in cases:
            old, new = vector.get("replace", ("", ""))
            result = result_of(program, texts[str(vector["answer"])].replace(old, new, 1), str(vector["trust"]))
            assert result == error or (error is None and isinstance(result, dict)), (vector["name"], result)
            vectors.append(vector | {"result": result})
        folders = {"first": "testnet", "restored": "new"}
        genesis = {name: compact(program.read(f"{folder}/genesis.json")) for name, folder in folders.items()}
    document = {"genesis": genesis, "answers": texts, "vectors": vectors}
    (ROOT / "docs/vectors/saved-proofs.json").write_text(json.dumps(document, indent=1) + "\n")


if __name__ == "__main__":
    main()
