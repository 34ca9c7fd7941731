"""Signs writes of random keys in advance, and sends them so that a node always has some waiting."""

import json
import os
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from chains import NEVER, Chain
from meter import output

from tintype import Operation, Put, SecretKey, Transaction

# Three requests are pending at a time, and an account may have 4,096 transactions.
OPERATIONS_PER_REQUEST = 1280
REQUESTS_AHEAD = 2


def puts(count: int) -> list[Operation]:
    return [Put("generated", os.urandom(16).hex().encode(), b"v" * 48) for _ in range(count)]


@dataclass
class Request:
    body: str
    last_id: str


def signed(
    chain: Chain, batches: Iterable[Sequence[Operation]], per_request: int, key_file: str = "testnet/keys/alice"
) -> list[Request]:
    """Each batch becomes a transaction. Only alice may write the generated records."""
    key = SecretKey.load(chain.host.folder / key_file)
    chain_id = json.loads(chain.get("/v1/status"))["chain_id"]
    nonces = enumerate(batches, json.loads(chain.get(f"/v1/accounts/{key.address}"))["nonce"])
    made = [Transaction.sign(key, chain_id, nonce, NEVER, tuple(batch)) for nonce, batch in nonces]
    groups = (made[first : first + per_request] for first in range(0, len(made), per_request))
    return [Request(json.dumps([{"transaction": one.encoded.hex()} for one in some]), some[-1].id) for some in groups]


def committed(chain: Chain, request: Request) -> Any:
    answer = {"status": "pending"}
    while answer["status"] == "pending":
        answer = json.loads(chain.get(f"/v1/transactions/{request.last_id}?wait=10"))
    assert answer["status"] == "committed", f"a transaction has not succeeded: {answer}"
    return answer


def submit(chain: Chain, request: Request) -> None:
    file = chain.host.folder / "request.json"
    curl = ["curl", "--fail", "--silent", "--noproxy", "*", "--header", "Content-Type: application/json"]
    file.write_text(request.body)
    answers = json.loads(output(chain.host, [*curl, "--data-binary", f"@{file}", f"{chain.url}/v1/transactions"]))
    refused = [answer for answer in answers if answer["status"] not in ("pending", "committed")]
    assert not refused, f"a transaction was refused: {refused[0]}"


def send(chain: Chain, requests: Sequence[Request]) -> int:
    """Returns the height of the last transaction."""
    for number, request in enumerate(requests):
        submit(chain, request)
        if number >= REQUESTS_AHEAD:
            committed(chain, requests[number - REQUESTS_AHEAD])
    return int(committed(chain, requests[-1])["height"])


def change(chain: Chain, entries: int) -> None:
    """Adds 2 % to a state of so many entries, at random keys. That changes every chunk."""
    send(chain, signed(chain, (puts(64) for _ in range(entries // 50 // 64)), 20))
