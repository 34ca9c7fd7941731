"""Prints the licence files of the crates in the binary for one target. Usage: notices.py TARGET"""

import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

NOTICE = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)
INTRODUCTION = """\
Tintype contains the following crates. It also contains Rust's standard library (MIT OR Apache-2.0,
by The Rust Project Developers) and runtime code of LLVM (Apache-2.0 WITH LLVM-exception) and Zig
(MIT, by the Zig contributors). The licence files of the crates follow the list. If a crate ships no
such file, the standard text of its licence applies.
"""


def cargo(*arguments: str) -> str:
    command = ["cargo", *arguments, "--locked", "--features=tintype/s3,tintype/postgres"]
    return subprocess.check_output(command, cwd=Path(__file__).resolve().parents[3], encoding="utf-8")


def dependencies(target: str) -> list[dict[str, Any]]:
    """The metadata alone would also list the dependencies of tests and build scripts."""
    tree = cargo("tree", f"--target={target}", "--edges=normal,no-proc-macro", "--prefix=none")
    linked = set(re.findall(r"^(\S+) v(\S+)", tree, re.MULTILINE))
    packages = json.loads(cargo("metadata", "--format-version=1", f"--filter-platform={target}"))["packages"]
    return [package for package in packages if package["source"] and (package["name"], package["version"]) in linked]


def notices(crate: Path) -> dict[str, str]:
    """Maps the name of each licence file to its text."""
    found = {}
    # Bundled C libraries, such as zstd, have their licences in subfolders.
    for file in sorted(crate.rglob("*")):
        if NOTICE.match(file.name) and file.is_file() and file.suffix != ".rs":
            found[str(file.relative_to(crate))] = file.read_text(encoding="utf-8", errors="replace").strip("\n")
    if found:
        return found
    # Some crates, such as those of libp2p, name the copyright holders only in their sources.
    holders: set[str] = set()
    for file in crate.rglob("*.rs"):
        holders.update(re.findall(r"^// (Copyright .*)", file.read_text(encoding="utf-8"), re.MULTILINE))
    return {"source files": "\n".join(sorted(holders))} if holders else {}


def main(target: str) -> None:
    print(INTRODUCTION)
    sources_by_text: dict[str, list[str]] = defaultdict(list)
    for package in dependencies(target):
        name = f"{package['name']} {package['version']}"
        print(f"{name}: {package['license']}", *package["authors"], sep="\n    ")
        for source, text in notices(Path(package["manifest_path"]).parent).items():
            sources_by_text[text].append(f"{name}: {source}")
    for text, sources in sources_by_text.items():
        print("", "=" * 100, *sources, "", text, sep="\n")


if __name__ == "__main__":
    main(sys.argv[1])
