"""An auditor who saves proofs, and verifies them offline after whatever happens to the chain."""

import json
from typing import Any

from nodes import Node, command
from promises import Promise, expect
from sending import can_send
from world import EVERYBODY, World, step

from tintype import Genesis, verify_answer

# An auditor verifies 400 days later, or with a clock that is five minutes slow.
CLOCK_ERRORS_SECONDS = (400 * 24 * 3600, -300)
KEPT_PROOFS_MAX = 3


def a_question(world: World) -> tuple[list[object], dict[str, Any]]:
    """A query, and fields that its proof must show."""
    random, chain = world.random, world.chain
    account = world.address(random.choice(EVERYBODY))
    absent = {"kind": "reference", "account": account, "reference": "never used"}
    questions: list[tuple[list[object], dict[str, Any]]] = [(["reference", account, "never used"], {"absent": absent})]
    if chain.state.references:
        (sender, text), (id, height) = random.choice(list(chain.state.references.items()))
        questions.append((["reference", sender, "--", text], {"id": id, "height": height}))
    kept = [one for one in chain.executed.values() if one.height >= world.past_from]
    for one in random.sample(kept, min(2, len(kept))):
        status = "committed" if one.effect.outcome == "applied" else "failed"
        questions.append((["tx", one.transaction.id], {"height": one.height, "status": status}))
    return random.choice(questions)


def has_transaction(node: Node, id: object) -> bool:
    height = (node.get(f"transactions/{id}") or {}).get("height")
    return bool(height and node.get(f"blocks/{height}"))


def judge_file_of_transaction(world: World, saved: Any) -> None:
    """It proves one transaction by its path, and fails with any other outcome."""
    # A program's receipt proves the fee.
    unproven = saved.keys() & {"block", "message", "movements", *["fee"] * ("receipt" not in saved)}
    expect("inclusion" in saved and not unproven, Promise.READ, f"a saved transaction has the fields {list(saved)}")
    outcome = "insufficient_balance" if saved["inclusion"]["outcome"] == "applied" else "applied"
    file = world.new_folder("forgery")
    file.write_text(json.dumps(saved | {"inclusion": saved["inclusion"] | {"outcome": outcome}}))
    code, report = command(world.program, "verify", "answer", file, "--genesis", world.net.genesis_file)
    expect(code == 4, Promise.READ, f"a proof with another outcome gives {report!s:.500}")


@step(3, lambda world: can_send(world) and world.is_calm())
def save_proof(world: World) -> None:
    world.settle()
    line, truth = a_question(world)
    world.note(f"an auditor saves a proof of {line}, and verifies the last ones")
    options = ("--proof", "--min-height", world.chain.height, "--dir", world.net.front)
    holders = [node for node in world.entrances() if line[0] == "tx" and has_transaction(node, line[1])]
    code, answer = command(world.program, "query", *options, *line)
    if code != 0 and line[0] == "tx" and not any(has_transaction(node, line[1]) for node in holders):
        return
    expect(code == (3 if "absent" in truth else 0), Promise.READ, f"no proof of {line}: {answer!s:.500}")
    if line[0] == "tx":
        judge_file_of_transaction(world, answer)
    file, genesis = world.new_folder("proof"), world.new_folder("genesis")
    file.write_text(json.dumps(answer))
    genesis.write_text(json.dumps(world.net.genesis))
    saved = [*world.kept.get("proofs", ()), (file, genesis, world.net.chain_id, truth)]
    world.kept["proofs"] = saved[-KEPT_PROOFS_MAX:]
    clock = world.random.choice(CLOCK_ERRORS_SECONDS)
    for file, genesis, chain_id, truth in saved:
        code, report = command(world.program, "verify", "answer", file, "--genesis", genesis, clock=clock)
        is_true = code == 0 and report["proven"] | truth == report["proven"]
        expect(is_true, Promise.READ, f"{file.name} shows {report!s:.500}, and not {truth}")
        in_python = verify_answer(file.read_text(), Genesis.load(genesis)).proven
        expect(in_python == report["proven"], Promise.READ, f"Python reads {file.name} as {in_python!s:.500}")
        if chain_id != world.net.chain_id:
            _, report = command(world.program, "verify", "answer", file, "--genesis", world.net.genesis_file)
            expect(report.get("needed_chain_id") == chain_id, Promise.PAST, f"{file.name} names no genesis: {report}")
