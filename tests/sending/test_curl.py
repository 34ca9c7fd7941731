"""An app without a client library pays with `curl`, by the reference of the HTTP API."""

import json
import re
import subprocess

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from harness import openapi
from harness.program import ROOT, TIMEOUT_SECONDS, fetch, request
from harness.scene import Scene

PAGE = (ROOT / "docs/reference/http-api.md").read_text()


def example(heading: str, language: str) -> str:
    return re.findall(f"(?s)# {heading}\n.*?```{language}\n(.*?)```", PAGE)[0]


def place(answer: dict) -> dict:
    return {"id": answer["id"], "height": answer["height"]}


class Curl(Scene):
    @classmethod
    def prepare(cls) -> None:
        cls.program.start_testnet("--validators 1")
        cls.url = cls.program.url("testnet/node0")

    def shell(self, script: str) -> dict:
        env = self.program.env | {"NODE": self.url}
        words = ["bash", "-euc", f'tintype() {{ "{self.program.binary}" "$@"; }}\n{script}']
        done = subprocess.run(words, cwd=self.program.folder, env=env, capture_output=True, timeout=TIMEOUT_SECONDS)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def sign(self, arguments: str) -> dict:
        return self.program(f"tx transfer {arguments} --raw --sign-only")

    def post(self, body: object, query: str = "wait=30", status: int = 200) -> dict:
        found, text = request(f"{self.url}/v1/transactions?{query}", body)
        self.assertEqual(found, status, text)
        return json.loads(text)

    def account(self, name: str) -> dict:
        return fetch(f"{self.url}/v1/accounts/{self.program(f'keys show {name}')['address_text']}")

    def test_the_commands_of_the_page_pay_once(self) -> None:
        before = self.account("bob")["balance"]
        first, again = (self.shell(example("Sending", "sh")) for _ in range(2))
        self.assert_has(first, status="committed", failure=None, code=None, repeated=False, first=None)
        used = {"failure": "reference_used", "code": "reference_used"}
        self.assert_has(again, status="failed", repeated=True, first=place(first), **used)
        self.assertEqual(self.account("bob")["balance"], before + 5)

    def test_the_encoding_of_the_page_pays_once(self) -> None:
        names: dict = {}
        exec(example("Encoding a transfer", "python"), names)
        seed = (self.program.folder / "testnet/keys/dave").read_text()
        key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex(seed))
        chain_id, payee = bytes.fromhex(fetch(f"{self.url}/v1/status")["chain_id"]), self.account("carol")

        def pay() -> dict:
            payer, to = self.account("dave"), bytes.fromhex(payee["address"])
            validity = payer["next_nonce"], payer["height"] + 1000
            return self.post(names["signed_transfer"](key, chain_id, *validity, to, 12, "März/1"))

        first = pay()
        self.assert_has(first, status="committed")
        self.assert_has(pay(), repeated=True, first=place(first))
        self.assertEqual(self.account("carol")["balance"], payee["balance"] + 12)
        self.assert_has(self.program("query reference dave März/1"), **place(first))

    def test_every_answer_about_a_used_reference_names_the_first_transaction(self) -> None:
        signed = self.sign("bob alice 1 --reference A")
        nonce = self.account("bob")["next_nonce"]
        first = place(self.post(signed))
        for answer in (self.post(signed), *self.post([signed], "")):
            self.assert_has(answer, status="committed", repeated=True, first=first, **first)
        for operations, repeated in (("1", True), ("2", False), ("1 --memo more", False)):
            line, facts = f"bob alice {operations} --reference A", {"repeated": repeated, "first": first}
            stale = self.sign(f"{line} --nonce {nonce} --last-valid 999999")
            self.assert_has(self.post(stale, status=409)["error"], code="stale_nonce", **facts)
            self.assert_has(self.post([stale])[0], status="failed", failure="stale_nonce", **facts)

            retry, account = self.sign(line), self.account("bob")
            facts["failure"] = "reference_used"
            for query in ("dry_run=true", "wait=30", "wait=30"):
                answer = self.post(retry, query)
                self.assert_has(answer, code="reference_used", **facts)
                self.assertIn("`first`", answer["help"])
            self.assert_has(self.post([retry])[0], code="reference_used", **facts)
            # Without `wait`, `code` is the outcome in the block.
            facts |= {"id": retry["id"], "status": "failed", "code": "already_approved"}
            self.assert_has(self.post(retry, ""), **facts)
            lookup, by_nonce = f"transactions/{retry['id']}", f"accounts/{account['address']}/nonces/{account['nonce']}"
            for path in (lookup, f"{lookup}?wait=1", f"{lookup}?proof=true", by_nonce):
                self.assert_has(fetch(f"{self.url}/v1/{path}"), **facts)
            # No proof covers the node's words, so a verified answer does not repeat them.
            self.assert_has(self.program(f"query tx {retry['id']}"), verified=True, repeated=None, first=None)

    def test_an_array_gets_each_result_in_order(self) -> None:
        nonce = self.account("carol")["next_nonce"]
        payments = ("1 --reference B", "99999999", "1 --reference B", "1")
        signed = [
            self.sign(f"carol alice {payment} --nonce {at} --last-valid 999999")
            for at, payment in enumerate(payments, nonce)
        ]
        answers = self.post([*signed[:2], "zz", *signed[2:]])
        failures = [None, "insufficient_balance", "malformed", "reference_used", None]
        self.assertEqual([(one.get("failure"), one["code"]) for one in answers], [(one, one) for one in failures])
        self.assertEqual([one["id"] for one in answers if one["height"]], [one["id"] for one in signed])
        self.assert_has(answers[3], repeated=True, first=place(answers[0]))

    def test_only_a_failure_with_a_height_is_final(self) -> None:
        nonce = self.account("carol")["next_nonce"]
        first, second = (self.sign(f"carol alice 1 --nonce {at} --last-valid 999999") for at in (nonce, nonce + 1))
        self.assert_has(self.post([second])[0], status="failed", failure="future_nonce", height=None)
        self.assertEqual([one["status"] for one in self.post([first, second])], ["committed"] * 2)

    def test_a_single_failure_has_its_details_and_its_proof(self) -> None:
        signed = self.sign("alice bob 99999999")
        answer = self.post(signed, "wait=30&proof=true")
        found = fetch(f"{self.url}/v1/transactions/{signed['id']}?proof=true")
        self.assert_has(answer, **{name: found[name] for name in ("message", "failure", "inclusion", "header")})

    def test_a_wait_that_ends_first_is_pending(self) -> None:
        net = self.network({"one": 1, "two": 1})
        [payment], url = net.payments("alice", 1), f"{self.program.url('one')}/v1/transactions"
        with net.paused("two"):
            self.assert_has(fetch(f"{url}?wait=1", payment.encoded.hex()), status="pending", id=payment.id)
        self.assert_has(fetch(f"{url}?wait=55", payment.encoded.hex()), status="committed")

    def test_a_request_that_is_refused_sends_nothing(self) -> None:
        signed, nonce = self.sign("alice bob 1"), self.account("alice")["next_nonce"]
        for body, query in (
            (signed, "wait=61"),
            (signed, "wait=1&dry_run=true"),
            ([signed], "wait=1&proof=true"),
            (signed | {"amount": 2}, "wait=1"),
        ):
            self.assertEqual(self.post(body, query, 400)["error"]["code"], "bad_request")
        self.assertEqual(self.account("alice")["next_nonce"], nonce)

    def test_a_file_that_powershell_has_written_is_read(self) -> None:
        signed = self.sign("alice bob 1")
        for encoding in ("utf-16", "utf-8-sig"):
            (self.program.folder / "saved.json").write_text(json.dumps(signed, indent=2) + "\r\n", encoding)
            answer = self.shell('curl --json @saved.json "$NODE/v1/transactions?dry_run=true"')
            self.assert_has(answer, id=signed["id"], status="would_commit")

    def test_no_answer_without_a_proof_calls_itself_verified(self) -> None:
        self.program("tx space create notes --from carol --reference space")
        self.program("tx put notes key value --from carol")
        self.program("tx unit EUR --decimals 0")
        carol = self.account("carol")["address"]
        names = {"address": carol, "space": "notes", "key": "key", "text": "space", "height": 1}
        api = fetch(f"{self.url}/openapi.json")
        fields, seen = openapi.routes(api), []
        for path in api["paths"]:
            known = fields.get(f"route GET {re.sub('{.*?}', '{}', path)}", ())
            if any(name.startswith("200") and name.endswith(".verified") for name in known):
                status, text = request(self.url + path.format(**names))
                if status == 200:
                    answer = json.loads(text)
                    self.assert_has(answer.get("record", answer), verified=False, certified=True)
                    seen.append(path)
        self.assertLessEqual({"/v1/accounts", "/v1/accounts/{address}", "/v1/unit", "/v1/validators"}, set(seen))

    def test_the_description_has_the_parameters_and_the_fields(self) -> None:
        fields = openapi.routes(fetch(f"{self.url}/openapi.json"))["route POST /v1/transactions"]
        new = {"?wait", "?proof", "request.last_valid", "200.repeated", "200.first.id", "error.error.first.height"}
        self.assertLessEqual(new, fields)
