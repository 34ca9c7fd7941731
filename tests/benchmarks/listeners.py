"""Usage: URL COUNT. Follows the events of COUNT accounts that have paid lately, each in its own stream.

Prints a line when all streams are open, and their figures as JSON when its input ends.
"""

import asyncio
import json
import resource
import sys
import time
from dataclasses import dataclass, field
from urllib.parse import urlsplit
from urllib.request import urlopen

LINE_BYTES_MAX = 64 << 20
RECONNECT_SECONDS = 1


@dataclass
class Received:
    opened: int = 0
    # Those that the account of their stream has sent.
    transactions: int = 0
    # From the time in the block's header.
    delays_ms: list[float] = field(default_factory=list)


def last_senders(url: str, count: int) -> set[str]:
    senders: set[str] = set()
    name = "latest"
    while len(senders) < count:
        with urlopen(f"{url}/v1/blocks/{name}?details=true") as answer:
            block = json.load(answer)
        senders.update(one["sender"] for one in block["transactions_detail"] if one["role"] == "user")
        name = str(block["height"] - 1)
    return senders


async def follow(url: str, account: str, received: Received) -> None:
    address, position = urlsplit(url), ""
    while True:
        reader, writer = await asyncio.open_connection(address.hostname, address.port, limit=LINE_BYTES_MAX)
        # With HTTP/1.0 the body has no chunks.
        writer.write(f"GET /v1/events?account={account} HTTP/1.0\r\nhost: localhost\r\n{position}\r\n".encode())
        async for line in reader:
            if line.startswith(b": open"):
                received.opened += 1
            elif line.startswith(b"data: ") and line.endswith(b"\n"):
                event = json.loads(line[6:])
                received.transactions += sum(one["sender"] == account for one in event["details"])
                if event["details"]:
                    received.delays_ms.append(1e3 * time.time() - event["time"])
                position = f"last-event-id: {event['height']}\r\n"
        writer.close()
        await asyncio.sleep(RECONNECT_SECONDS)


async def main(url: str, count: int) -> None:
    received, streams = Received(), []
    for account in last_senders(url, count):
        streams.append(asyncio.create_task(follow(url, account, received)))
        while received.opened < len(streams):
            await asyncio.sleep(0)
    print("listening", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    for stream in streams:
        if stream.done():
            stream.result()
    print(json.dumps(vars(received) | {"streams": len(streams)}))


if __name__ == "__main__":
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    asyncio.run(main(sys.argv[1], int(sys.argv[2])))
