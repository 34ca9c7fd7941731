"""Usage: URL FILE PER_SECOND. Submits the requests in FILE at a steady rate, until its input ends.

Each line of FILE is a request with one transaction. For each, this prints when it was due and when
it was committed, on the monotonic clock. A slow block delays no later request.
"""

import asyncio
import json
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


async def ask(connection: Connection, request: str, body: str = "") -> Any:
    """The clients of the standard library need a thread for each request, and more of the nodes' cores."""
    reader, writer = connection
    head = f"{request} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {len(body)}"
    writer.write(f"{head}\r\n\r\n{body}".encode())
    length = (await reader.readuntil(b"\r\n\r\n")).split(b"content-length: ")[1].split()[0]
    return json.loads(await reader.readexactly(int(length)))


async def connect(url: str) -> Connection:
    return await asyncio.open_connection(urlsplit(url).hostname, urlsplit(url).port)


async def await_commit(url: str, idle: list[Connection], answer: Any, due: float) -> None:
    while answer["status"] == "pending":
        connection = idle.pop() if idle else await connect(url)
        # The node closes idle connections.
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            answer = await ask(connection, f"GET /v1/transactions/{answer['id']}?wait=10")
            idle.append(connection)
    assert answer["status"] == "committed", f"a transaction has not succeeded: {answer}"
    print(due, time.monotonic())


async def main(url: str, requests: list[str], per_second: float) -> None:
    ended = asyncio.ensure_future(asyncio.to_thread(sys.stdin.read))
    idle: list[Connection] = []
    # One connection keeps the nonces in order.
    submitting, begun, commits = await connect(url), time.monotonic(), []
    for number, request in enumerate(requests):
        due = begun + number / per_second
        await asyncio.sleep(due - time.monotonic())
        if ended.done():
            break
        [answer] = await ask(submitting, "POST /v1/transactions", request)
        commits.append(asyncio.create_task(await_commit(url, idle, answer, due)))
    assert ended.done(), "the transactions did not last"
    await asyncio.gather(*commits)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], Path(sys.argv[2]).read_text().splitlines(), float(sys.argv[3])))
