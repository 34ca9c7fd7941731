"""Verifies a balance offline, with an answer that was saved before:

curl "http://127.0.0.1:26001/v1/accounts/ADDRESS?proof=true" > answer.json
python verify_balance.py testnet/genesis.json answer.json ADDRESS
"""

import json
import sys
from pathlib import Path

from tintype import Genesis, NotVerifiedError, ProofChecker


def main(genesis_file: str, answer_file: str, address: str) -> None:
    checker = ProofChecker(Genesis.load(genesis_file))
    try:
        account = checker.account(json.loads(Path(answer_file).read_bytes()), address)
    except NotVerifiedError as error:
        sys.exit(f"do not believe this: {error}")
    print(f"{address} had {account.balance} at height {account.height}: proven")


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
