"""An app on the Python client. It answers the requests of `users.py`, one on each line."""

import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, is_dataclass
from functools import cache
from itertools import islice
from typing import Any

import tintype

# The first argument is a genesis file, `unverified`, or empty.
root, *nodes = sys.argv[1:]
trust = None if root in ("", "unverified") else tintype.Genesis.load(root)
tokens = dict.fromkeys(nodes, os.environ["TINTYPE_TOKEN"])
client = tintype.Client(*nodes, trust=trust, unverified=root == "unverified", token=tokens)


@cache
def sender(key: str) -> tintype.Sender:
    return tintype.Sender(client, tintype.SecretKey.load(key))


def failure(error: tintype.Error) -> Any:
    return {**error.details, "error": {"code": error.code, "message": error.message}}


def send(key: str, order: Any, seconds: int) -> Any:
    operations = tintype.Transaction.decode(bytes.fromhex(order["draft"])).operations
    try:
        options = {name: order[name] for name in ("reference", "again", "new_address") if name in order}
        return sender(key).send(*operations, timeout=seconds, **options)
    except tintype.Error as error:
        return failure(error) | {"status": "unknown" if isinstance(error, tintype.UndecidedError) else "failed"}


def record(found: tintype.Record) -> Any:
    return asdict(found) | {"key_hex": found.key.hex(), "value_hex": found.value.hex()}


def events(start: int, until: int, after: Any, account: str | None, blocks: list[Any]) -> None:
    place: Any = {"after": "{height}:{hash}:{time}".format(**after)} if after else {"start": start}
    with client.events(details=True, account=account, **place) as stream:
        for event in stream:
            if account is None or event.details:
                blocks.append(event)
                if event.height >= until:
                    return


def payments(account: str, position: str, limit: int) -> Any:
    found: list[Any] = []
    try:
        with client.payments(account, position) as stream:
            found.extend(asdict(one) | {"from": one.from_} for one in islice(stream, limit))
    except tintype.Error as error:
        return failure(error) | {"payments": found}
    return {"payments": found}


def statement(account: str, *period: Any) -> Any:
    found = client.statement(account, *period, allow_incomplete=True)
    lines = [asdict(line) | {"from": line.from_} for line in found.lines]
    return asdict(found) | {"lines": lines, "missing": [{"from": first, "to": last} for first, last in found.missing]}


def answer(request: Any) -> Any:
    name, space, at = request.get("name"), request.get("space"), {"height": request.get("height")}
    key = bytes.fromhex(request["key_hex"]) if "key_hex" in request else None
    match request["do"]:
        case "send":
            sender(request["key"])
            with ThreadPoolExecutor() as pool:
                return list(pool.map(lambda order: send(request["key"], order, request["seconds"]), request["orders"]))
        case "skip":
            now = time.time
            time.time = lambda: now() + request["seconds"]
            return {}
        case "account":
            return client.account(name, **at)
        case "reference":
            return client.reference(request["account"], name)
        case "accounts":
            accounts = list(client.accounts(**at))
            return {"accounts": accounts, "height": accounts[0].height, "verified": accounts[0].verified}
        case "record":
            return record(client.record(space, key or b"", **at))
        case "records":
            found = client.space(space, **at)
            return asdict(found) | {"records": [record(one) for one in client.records(space, height=found.height)]}
        case "range":
            page = client.record_range(space, limit=request["limit"], reverse=request["reverse"], **at)
            return asdict(page) | {"records": [record(one) for one in page.records]}
        case "history":
            history = client.history(account=request.get("account"), space=space, key=key, allow_incomplete=True)
            found_all = [{"id": one.id, "outcome": one.outcome} for one in history]
            ends = {"from_height": history.from_height, "to_height": history.to_height}
            return {"transactions": found_all, "complete": getattr(history, "complete", None), **ends}
        case "statement":
            return statement(name, *(int(end) if end and end.isdecimal() else end for end in request["period"]))
        case "tx":
            return client.transaction(name)
        case "block":
            return client.block(name)
        case "total":
            return client.query(request["program"], "total")
        case "receipt":
            return {"receipt": client.receipt(name)}
        case "payments":
            return payments(request["account"], request["position"], request["limit"])
        case "events":
            blocks: list[Any] = []
            try:
                events(request["start"], request["until"], request.get("after"), request.get("account"), blocks)
            except tintype.Error as error:
                return failure(error) | {"blocks": blocks}
            return {"blocks": blocks}
    raise AssertionError(f"there is no request {request['do']}")


def plain(value: Any) -> Any:
    return vars(value) if is_dataclass(value) else None


for line in sys.stdin:
    try:
        result = answer(json.loads(line))
    except tintype.Error as refusal:
        result = failure(refusal)
    print(json.dumps(result, default=plain), flush=True)
