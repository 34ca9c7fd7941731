"""Reacts to each change of a space, also while nodes fail:

python watch_space.py notes                                # uses a testnet on this machine
python watch_space.py notes http://192.0.2.7:26001 http://192.0.2.8:26001
"""

import sys

from tintype import Client, Delete, Put

TESTNET = ("http://127.0.0.1:26001", "http://127.0.0.1:26003")


def main(space: str, *nodes: str) -> None:
    # Give the client `trust` to verify the events.
    for event in Client(*(nodes or TESTNET)).events(space=space):
        for change in event.details:
            if change.outcome != "applied":
                continue
            for operation in change.transaction.operations:
                if isinstance(operation, Put) and operation.space == space:
                    print(f"{event.height}: {operation.key!r} is now {operation.value!r}")
                elif isinstance(operation, Delete) and operation.space == space:
                    print(f"{event.height}: {operation.key!r} was deleted")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(*sys.argv[1:])
