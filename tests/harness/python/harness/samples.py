"""Writes and checks the output that a page shows. `just tour-output` runs this file for the tour.

A sample is a `text` block after the comment `<!-- output -->`. It shows what the `sh` block before it prints.
With `<!-- output: REGEX -->`, it shows only the lines that begin with a match.
"""

import re
import sys

from harness.pages import BLOCK_END, paste, pasted_blocks
from harness.program import ROOT, binary

SAMPLE = re.compile(r"^(<!-- output(?:: ([^\n]+))? -->\n```text\n)(.*?)^```", re.MULTILINE | re.DOTALL)
# Replacements for what depends on keys or timing, in order. Balances, amounts and versions must match.
MASKS = (
    (r"\s+", " "),
    # The status table shows one moment, in which a slow node may be behind or silent.
    (r"^(\w+) .* http://[\d.:]+ .*", r"\1 STATUS"),
    # It has this column only while a backfill is unfinished.
    (r" EARLIEST", ""),
    (r"^fault tolerance: .*|.* \(height [\d,]+, \d+ s old\)$", ""),
    (r"^(certified at .* by) .*", r"\1 NODES"),
    (r"; \d+ of \d+ nodes agree.*", ""),
    # The wrong balance of `testnet diverge` varies. Unlike a payment, it leaves the nonce unchanged.
    (r"(nonce \d+) balance \d+, \1$", r"\1 WRONG"),
    (r"\btt(pub)?1\w{50,}|\b[0-9a-f]{8,}\b", "ID"),
    (r"((?:balance|version|version was|transfer|transfer of|applied) [\d,]+)|\b\d[\d,]*", r"\1#"),
)


def masked(line: str) -> str:
    for pattern, replacement in MASKS:
        line = re.sub(pattern, replacement, line)
    return line.strip()


def printed_for(sample: re.Match[str], log: str) -> list[str]:
    """The lines that belong in a sample, without the shell's trace."""
    block = len(pasted_blocks(sample.string[: sample.start()])) - 1
    lines = re.split(f"^{BLOCK_END}\n", log, flags=re.MULTILINE)[block].splitlines()
    return [line for line in lines if not line.startswith("+") and re.match(sample[2] or "", line)]


def outdated(page: str, log: str) -> list[str]:
    """Describes each sample that is empty or shows a line that was not printed. A slow run may print more lines."""
    faults = []
    for sample in SAMPLE.finditer((ROOT / page).read_text()):
        printed = printed_for(sample, log)
        known = {"", *map(masked, printed)}
        missing = [line for line in sample[3].splitlines() if masked(line) not in known]
        if missing or not sample[3].strip():
            faults.append("\n".join([f"{page} shows:", *missing, "but the commands printed:", *printed]))
    return faults


def rewrite(page: str) -> None:
    log = paste(binary(), "bash", page)
    text = (ROOT / page).read_text()
    (ROOT / page).write_text(SAMPLE.sub(lambda sample: sample[1] + "\n".join([*printed_for(sample, log), "```"]), text))


if __name__ == "__main__":
    rewrite(sys.argv[1])
