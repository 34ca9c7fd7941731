"""A saved proof needs only its genesis: after new validators, pruning, a restore and 400 days."""

import json
import re
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from harness import fixtures
from harness.pages import BLOCK
from harness.program import ROOT, eventually, fetch, stop, text_of
from harness.scene import LAST_VALID, PAYEE, Scene
from make_saved_proofs import IDLER, replace_validator

from tintype import Client, Genesis, SecretKey, Sender, Transaction, Transfer, call, deploy

GENESIS = "--genesis testnet/genesis.json"
LATER_SECONDS = 400 * 24 * 3600
# Fields that the same code checks in each kind of answer.
SHARED = ("trust_path", "header", "certificate", "applied_in")
# Becomes a second field of the same name in the file.
TWICE = "<twice>"


def changed(value: Any) -> Any:
    if isinstance(value, bool):
        return not value
    if isinstance(value, str):
        return value[:-1] + ("1" if value.endswith("0") else "0")
    return 1 if value is None else value + 1


def edits(value: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[str, tuple[str, ...], Any]]:
    """Each way to change, remove, repeat or add one field or item, with its path and the result."""
    if isinstance(value, dict):
        yield "add", (*path, "extra"), value | {"extra": 1}
        for name, inner in value.items():
            here = (*path, name)
            yield "remove", here, {other: value[other] for other in value if other != name}
            yield "repeat", here, {TWICE + name: 1} | value
            yield from ((how, at, value | {name: new}) for how, at, new in edits(inner, here))
    elif isinstance(value, list):
        for index, inner in enumerate(value):
            before, after = value[:index], value[index + 1 :]
            yield "remove item", path, before + after
            yield "repeat item", path, [*before, inner, inner, *after]
            if after:
                yield "move item", path, [*before, *after, inner]
            yield from ((how, at, [*before, new, *after]) for how, at, new in edits(inner, path))
    else:
        yield "change", path, changed(value)


def header_of(answer: Any) -> Any:
    return answer.get("record", answer)["header"]


class Auditor(Scene):
    def verify(self, answer: Any, trust: str = GENESIS) -> tuple[int, Any]:
        (self.program.folder / "answer.json").write_text(json.dumps(answer).replace(TWICE, ""))
        return self.program.run(f"verify answer answer.json {trust} --dir nowhere")

    def verified(self, answer: Any, trust: str = GENESIS) -> Any:
        code, report = self.verify(answer, trust)
        self.assertEqual(code, 0, report)
        return report

    def refused(self, answer: Any, error: str, trust: str = GENESIS) -> Any:
        code, report = self.verify(answer, trust)
        self.assertEqual((code, report.get("error", {}).get("code")), (4, error), report)
        return report


class Pruned(Auditor):
    saved: dict[str, Any]
    bare: Any
    hashes: dict[int, str]

    @classmethod
    def prepare(cls) -> None:
        program, limit = cls.program, "--keep-blocks 20"
        program.start_testnet(f"--validators 1 --snapshot-interval 10 {limit}")
        program("tx parameter block_bytes_max 8192 transaction_bytes_max 4096 value_bytes_max 1024")
        replace_validator(program, "node0", "second", limit)
        height = replace_validator(program, "second", "third", limit)

        def is_pruned() -> bool:
            program("tx transfer alice bob 1")
            return bool(program.status("testnet/third")["earliest_block"] > height + 1)

        eventually("the replacements are pruned", is_pruned)
        url = program.url("testnet/third")
        client = Client(url, trust=Genesis.load(program.folder / "testnet/genesis.json"))
        key = SecretKey.load(program.folder / "testnet/keys/carol")
        Sender(client, key).send(deploy("idler", IDLER))
        # These fill more than ten blocks, so the last one waits at a snapshot height.
        contents = [*[[Transfer(key.address, 1)] * 64] * 40, [call("idler", "none")]]
        chain, first = program.status("testnet/third")["chain_id"], client.account(key.address).nonce
        sent = [Transaction.sign(key, chain, nonce, LAST_VALID, one) for nonce, one in enumerate(contents, first)]
        fetch(f"{url}/v1/transactions", [{"transaction": one.encoded.hex()} for one in sent])
        failed = sent[-1]
        pictured = (fetch(f"{url}/v1/transactions/{failed.id}?wait=30")["height"] - 1) // 10 * 10
        program.reach("testnet/third", pictured + 3)
        cls.saved = {"picture": program(f"picture prove {failed.id} {pictured}")}
        called = Sender(client, key).send(call("idler", "burn", {"share": 0.1 + 0.2}))
        paid = program("tx transfer alice bob 5 --reference INV-7 --memo rent")
        program("tx space create notes --key testnet/keys/alice")
        program("tx put notes hello world --key testnet/keys/alice")
        found = {"payment": f"tx {paid['id']}", "call": f"tx {called.id}", "failure": f"tx {failed.id}"}
        lines = ("account alice", "record notes hello", "space notes", "reference alice INV-7", "validators")
        found |= {line.split()[0]: line for line in (*lines, f"block {paid['height']}")}
        cls.saved |= {kind: program(f"query {line} --proof") for kind, line in found.items()}
        for line in (f"account {PAYEE}", "record notes none", "space none", "reference alice INV-8"):
            cls.saved[f"no {line.split()[0]}"] = program(f"query {line} --proof", 3)
        cls.saved["without genesis"] = program(f"query space notes --proof --node {url} --dir nowhere --unverified")
        cls.bare = fetch(f"{url}/v1/parameters?proof=true")
        heights = {header_of(answer)["height"] for answer in (cls.bare, *cls.saved.values())}
        cls.hashes = {height: program(f"query block {height}")["hash"] for height in heights}
        program("testnet down")
        fixtures.set_clock(program, int(time.time()) + LATER_SECONDS)

    def trust(self, answer: Any) -> str:
        height = header_of(answer)["height"]
        return f"--trust {height}:{self.hashes[height]}"

    def test_each_kind_verifies_and_states_its_assumption(self) -> None:
        for kind, answer in self.saved.items():
            with self.subTest(kind):
                report = self.verified(answer)
                self.assertIn("retired", report["assumption"])
                self.assertIn(report["assumption"], text_of(self.program, f"verify answer answer.json {GENESIS}"))
                self.assertEqual(report["not_proven"], [] if answer["verified"] else ["verified"])
                self.assertEqual("absent" in report["proven"], kind.startswith("no "))
                # A trusted block does not prove the time of an earlier one.
                if kind == "reference":
                    self.assertEqual(report["proven"].pop("time"), self.saved["payment"]["time"])
                self.assert_has(self.verified(answer, self.trust(answer)), assumption=None, proven=report["proven"])
        proven = {kind: self.verified(self.saved[kind])["proven"] for kind in ("payment", "failure", "call")}
        self.assert_has(proven["payment"], status="committed", memo="rent", reference="INV-7")
        self.assert_has(proven["failure"], status="failed", code="program_failed")
        self.assert_has(proven["call"], receipt=self.saved["call"]["receipt"])

    def test_incomplete_is_not_false(self) -> None:
        payment = self.saved["payment"]
        cut = payment | {"trust_path": payment["trust_path"] | {"light_blocks": []}}
        for answer in (cut, payment | {"trust_path": None}, self.bare):
            advice = self.refused(answer, "unverified")["error"]["help"]
            (height,) = re.findall(r"incomplete.* --trust (\d+):HASH", advice)
            self.verified(answer, f"--trust {height}:{self.hashes[int(height)]}")
        self.refused(payment | {"memo": "gift"}, "verification_failed")
        disguised = payment | {"memo": "gift", "actions": [*payment["actions"], {"kind": "unrecognized"}]}
        self.refused(disguised, "verification_failed")
        for kind in ("validators", "picture"):
            self.assertEqual(self.verify(payment | self.saved[kind])[1]["error"]["code"], "bad_answer")
        denial = {"absent": self.saved["no reference"]["absent"] | {"reference": "INV-7"}}
        record = self.saved["reference"]["record"]
        denial |= {name: record[name] for name in self.saved["no reference"].keys() & record.keys()}
        self.refused(denial, "verification_failed", self.trust(denial))

    def assert_edits_are_noticed(self, answer: Any, trust: str, skipped: tuple[str, ...] = ()) -> None:
        original = self.verified(answer, trust)
        for how, path, edited in edits(answer):
            if path[0] in skipped and path[1:]:
                continue
            code, report = self.verify(edited, trust)
            self.assertIn(code, (0, 1, 4), report)
            if code != 0:
                continue
            names = {*path, *(".".join(path[: end + 1]) for end in range(len(path)))}
            is_listed = how != "repeat" and names & set(report["not_proven"])
            # A file may leave out a field, or a step that the light client can skip.
            says_less = how == "remove" or (how, path[-1]) == ("remove item", "light_blocks")
            shown = {name: value for name, value in report["proven"].items() if value is not None or not says_less}
            proven = original["proven"] | shown if says_less else shown
            is_same = (report["about"], proven) == (original["about"], original["proven"])
            # One proof shows the absence of all entries in a gap of the tree.
            is_absent_too = (how, path[0]) == ("change", "absent") and report["proven"]["absent"] == edited["absent"]
            # The fields of the items that have moved are listed.
            is_sorted = how == "move item" and any(name.startswith(f"{path[-1]}.") for name in report["not_proven"])
            is_harmless = is_same and (is_listed or says_less or is_sorted)
            self.assertTrue(is_harmless or is_absent_too, f"{how} {path}: {report}")

    def test_every_field_is_verified_or_listed(self) -> None:
        for kind in sorted(self.saved.keys() - {"without genesis"}):
            with self.subTest(kind):
                skipped = {"payment": (), "account": ("trust_path",)}.get(kind, SHARED)
                self.assert_edits_are_noticed(self.saved[kind], GENESIS, skipped)
        for answer in (self.bare, self.saved["block"]):
            self.assert_edits_are_noticed(answer, self.trust(answer), ("trust_path",))
        picture = self.saved["picture"]
        self.refused(picture | {name: picture[name] * 2 for name in ("reports", "waited_with")}, "verification_failed")


class Restored(Auditor):
    def follow_manual(self, heading: str, **words: str) -> None:
        section = (ROOT / "docs/guide/verifying.md").read_text().split(f"## {heading}\n")[1].split("\n#")[0]
        script = "".join(block for _, block in BLOCK.findall(section))
        for word, value in (words | {"tintype": str(self.program.binary)}).items():
            script = script.replace(word, value)
        done = replace(self.program, binary=Path("bash")).execute("-eu", input=script.encode())
        self.assertTrue(script and done.returncode == 0, done)

    def test_the_manual_works_and_a_restore_names_the_genesis(self) -> None:
        program = self.program
        program.start_testnet("--validators 1 --snapshot-interval 10")
        paid = program("tx transfer alice bob 5 --reference INV-7")
        replace_validator(program, "node0", "second", "--sync blocks")
        program.write("genesis.json", program.read("testnet/genesis.json"))
        self.follow_manual("Audit one payment", ID=paid["id"])
        program("snapshot take")
        backup = program.spawn("backup backups --node second")
        last, undone = (program("tx transfer alice bob 1") for _ in range(2))
        line = f"backup verify backups {GENESIS}"
        eventually("the backup is whole", lambda: (got := program(line))["complete"] and got["to"] >= undone["height"])
        stop(backup)
        self.follow_manual("Audit a whole backup", **{"/backups/chain-1": "backups"})
        before, lost = (program(f"query tx {one['id']} --proof") for one in (last, undone))
        program("testnet down")
        restored = self.restore(f"backups {GENESIS} --to-height {last['height']} --in-flight drop", "new")
        new = "--genesis new/genesis.json"
        for answer in (before, lost, program.read("reference.json")):
            report = self.refused(answer, "unverified", new)
            self.assertEqual(report["needed_chain_id"], restored["continues"]["chain_id"])
            self.assertIn("from before the restore", report["error"]["help"])
            self.assertEqual("undone" in report["error"]["help"], answer is lost)
            self.verified(answer)
        for line in ("reference alice INV-7", f"tx {last['id']}"):
            answer = program(f"query {line} --proof --dir new")
            self.verified(answer, new)
            self.assertEqual(self.refused(answer, "unverified")["needed_chain_id"], restored["chain_id"])
        old = program(f"query tx {paid['id']} --proof --dir new")
        self.verified(old, new)
        # The last block that was kept does not vouch for those after it.
        turned = old["trust_path"] | {"validators": lost["trust_path"]["validators"]}
        turned["light_blocks"] = turned["light_blocks"][:1]
        self.refused(lost | {"trust_path": turned}, "verification_failed", new)
