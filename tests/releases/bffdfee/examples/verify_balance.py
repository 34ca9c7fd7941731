"""Verifies a balance offline, with a proof that was saved before:

tintype query account ADDRESS --proof --json > answer.json
python verify_balance.py testnet/genesis.json answer.json ADDRESS
"""

import sys
from pathlib import Path

from tintype import Error, Genesis, parse_address, verify_answer


def main(genesis_file: str, answer_file: str, address: str) -> None:
    try:
        answer = verify_answer(Path(answer_file).read_bytes(), Genesis.load(genesis_file))
    except Error as error:
        sys.exit(f"do not believe this: {error}")
    if answer.proven.get("address") != parse_address(address):
        sys.exit(f"do not believe this: it is about {answer.about}")
    print(f"{address} had {answer.proven['balance']} at height {answer.height}: proven")


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
