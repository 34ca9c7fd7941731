"""Writes tables into docs/reference/benchmarks.md, and records where each was measured.

The head of the page names the date, commit and machine of the table `release`. The caption of
another table names its own only if the commit or the machine differs.
"""

import re
from datetime import date
from pathlib import Path

from harness.hosts import checked
from harness.program import ROOT

PATH = ROOT / "docs/reference/benchmarks.md"
HEAD, MAIN_TABLE = "page", "release"
CAPTION = re.compile(r"^(`just benchmark [^`\n]*`\.)(?: (Measured on .*))?$", re.MULTILINE)


def machine(cpuinfo: str) -> str:
    model = re.search(r"^model name\s*: (.*)", cpuinfo, re.MULTILINE)
    cores = len(re.findall(r"^processor", cpuinfo, re.MULTILINE))
    flags = set(cpuinfo.split())
    sha = "with" if flags & {"sha_ni", "sha2"} else "without"
    avx = ", with AVX-512" if "avx512f" in flags else ""
    return f"{cores} x {model[1] if model else 'an unknown processor'}{avx}, {sha} SHA instructions"


def origin_of(binary: Path | None) -> str:
    """The commit is the binary's own, which the checkout may have left. Without a binary, it is `HEAD`."""
    if binary:
        found = re.search(r"commit ([^,)]+)", checked([binary, "--version"]))
        commit = found[1] if found else "unknown"
    else:
        commit = checked(["git", "-C", ROOT, "rev-parse", "--short=7", "HEAD"]).strip()
    return f"Measured on {date.today()} at commit `{commit}`, on {machine(Path('/proc/cpuinfo').read_text())}."


def is_same_origin(one: str, other: str) -> bool:
    """Ignores the date, because a measurement may run past midnight."""
    return one.partition(" at commit ")[2] == other.partition(" at commit ")[2]


def section(page: str, name: str) -> re.Match[str]:
    found = re.search(rf"<!-- just benchmark {re.escape(name)} -->\n(.*?)<!-- end -->", page, re.DOTALL)
    assert found, f"the page has no table for `{name}`: leave out --write"
    return found


def with_section(page: str, name: str, text: str) -> str:
    start, end = section(page, name).span(1)
    return f"{page[:start]}\n{text}\n\n{page[end:]}"


def with_table(page: str, name: str, table: str, command: str, origin: str) -> str:
    old_head = section(page, HEAD)[1].strip()
    head = origin if name == MAIN_TABLE else old_head

    def caption(found: re.Match[str]) -> str:
        own = found[2] or old_head
        return found[1] if is_same_origin(own, head) else f"{found[1]} {own}"

    page = with_section(page, name, f"{table}\n\n`{command}`. {origin}")
    return with_section(CAPTION.sub(caption, page), HEAD, head)


def with_rows(page: str, name: str, table: str, command: str, origin: str) -> str:
    """Replaces only the rows that `table` contains. A table never mixes commits, machines or options."""
    old = section(page, name)[1].strip()
    caption = CAPTION.search(old)
    advice = f"the table `{name}` comes from another commit, machine or command: leave out --rows or --write"
    assert caption and caption[1] == f"`{command}`.", advice
    assert is_same_origin(caption[2] or section(page, HEAD)[1].strip(), origin), advice
    rows = {line.split(" | ")[0]: line for line in table.splitlines()}
    return with_section(page, name, "\n".join(rows.get(line.split(" | ")[0], line) for line in old.splitlines()))
