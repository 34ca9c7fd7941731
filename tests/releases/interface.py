"""Lists what scripts and apps can rely on in a program and its clients, as names under subjects.

The same code reads a release and today's program. Every name of a release must still be there.
"""

import json
import re
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path

from harness.openapi import routes
from harness.program import RELEASES, Program, fetch, request, sandbox
from tour import WITH_REMEDY, Interface, Tour

FILE = "interface.json"
DECLARATIONS_FILE = "declarations.tar.xz"
TYPES = "node/clients/javascript/types"
# In a1a4e2f, only unit tests called the function that returned this code.
UNREACHABLE_CODES = {"other_block"}
# Nodes that have just started may or may not have a remedy, and a reporter.
JUST_STARTED = re.compile(r"exit 0: testnet (--detach|add|resync)")
IF_PRESENT = re.compile(r"\.remedies\[\].*|\.reported_by:.*")
# Only this command fails if it cannot compare the nodes. Elsewhere, a verdict may still be unknown.
WITH_VERDICTS = "exit 0: verify roots"
IN_VERDICT = re.compile(r"\.verdict[.:]")
REMEDY_KINDS = "kinds of remedies"


def observe(binary: Path, source: Path) -> Interface:
    with sandbox(binary) as program:
        tour = Tour(program)
        tour.begin()
        url = program.url("testnet/node0")
        metrics = re.findall(r"^# TYPE (\S+) (\w+)", request(f"{url}/metrics")[1], re.MULTILINE)
        seen = routes(fetch(f"{url}/openapi.json")) | {"metrics": {f"{name}:{kind}" for name, kind in metrics}}
        tour.end()
        program("init --dir configured")
        seen["configuration"] = set(configuration_keys(program))
    seen[REMEDY_KINDS] = remedy_kinds(source)
    return seen | tour.seen | commands(binary) | clients(source) | {"error codes": error_codes(source)}


def commands(binary: Path, *words: str) -> Interface:
    """Walks through the help. A flag that takes a value ends with `=`."""
    text = subprocess.check_output([binary, *words, "-h" if words else "--help"], text=True)
    names = set()
    for short, flag, value, rest in re.findall(r"^ +(?:(-\w), )?(--[\w-]+)( <)?(.*)", text, re.MULTILINE):
        names |= {short, flag + ("=" if value else ""), *re.findall(r"\[env: (\w+)", rest)} - {""}
        for choices in re.findall(r"\[possible values: (.*?)\]", rest):
            names |= {f"{flag}={choice}" for choice in choices.split(", ")}
    found = {" ".join(("command tintype", *words)): names}
    for section in re.findall(r"^Commands.*:\n((?:.+\n)+)", text, re.MULTILINE):
        for name in re.findall(r"^  (?!help )(\S+)", section, re.MULTILINE):
            found |= commands(binary, *words, name)
    return found


def configuration_keys(program: Program, section: str = "") -> Iterator[str]:
    """The error about an unknown key lists the known ones, also those that `init` leaves out."""
    (program.folder / "configured/tintype.toml").write_text(f"{section}no_such_key = 1\n")
    message = program("node --dir configured", 1)["error"]["message"]
    for key in re.findall(r"`(\w+)`", message.partition("`no_such_key`, expected")[2]):
        yield section + key
        if not section:
            yield from configuration_keys(program, f"{key}.")


def error_codes(source: Path) -> set[str]:
    """Reads the codes where the source constructs errors: a tour cannot cause a full disk."""
    codes = set()
    for file in (file for crate in ("cli", "ledger", "node", "snapshot") for file in (source / crate).rglob("*.rs")):
        if re.search("tests|fake|benches", str(file.relative_to(source))):
            continue
        text = re.split(r"#\[cfg\(test\)\]\s*mod \w+ \{", file.read_text())[0]
        codes.update(re.findall(r'(?:::failed\(|\bcode =|(?:Exit|ErrorKind|StatusCode)::\w+,)\s*"([a-z_]+)"', text))
        if file.name in ("codes.rs", "error.rs", "failure.rs"):
            codes.update(re.findall(r'(?:=> [({]?|\w\(|status,)\s*"(io|[a-z]+_[a-z_]+)"', text))
    return codes - UNREACHABLE_CODES


def remedy_kinds(source: Path) -> set[str]:
    """Reads them from the source, like the error codes."""
    text = (source / "node/api-types/src/remedies.rs").read_text().partition("pub enum RemedyKind {")[2]
    variants = re.findall(r"^    ([A-Z]\w+)", text.partition("}")[0], re.MULTILINE)
    return {re.sub(r"\B(?=[A-Z])", "_", variant).lower() for variant in variants}


def clients(source: Path) -> Interface:
    found: Interface = {}
    for language, runner, script in (("python", sys.executable, "names.py"), ("javascript", "node", "names.mjs")):
        if (folder := source / "node/clients" / language).exists():
            names = json.loads(subprocess.check_output([runner, RELEASES / script, folder]))
            found |= {f"{language} {name}": set(members) for name, members in names.items()}
    return found


def lost(old: Interface, new: Interface) -> list[str]:
    changed = [f"{subject}: {name}" for subject in old.keys() & new.keys() for name in old[subject] - new[subject]]
    return sorted([*(old.keys() - new.keys()), *changed])


def save(interface: Interface, file: Path) -> None:
    lines = (f"{json.dumps(subject)}: {json.dumps(sorted(interface[subject]))}" for subject in sorted(interface))
    file.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def load(release: Path) -> Interface:
    """A field that a starting testnet happened to have is looked for where it does not depend on timing."""
    recorded = {subject: set(names) for subject, names in json.loads((release / FILE).read_text()).items()}
    for subject in list(filter(JUST_STARTED.match, recorded)):
        for found in list(filter(None, map(IF_PRESENT.search, recorded[subject]))):
            recorded[subject].remove(found.string)
            if kind := found[0].partition(".kind=")[2]:
                recorded.setdefault(REMEDY_KINDS, set()).add(kind)
            else:
                name = found.string if "--detach" in subject else f".nodes[]{found.string}"
                recorded.setdefault(WITH_REMEDY, set()).add(name)
    for subject in recorded.keys() - {WITH_VERDICTS}:
        recorded[subject] = {name for name in recorded[subject] if not IN_VERDICT.search(name)}
    return recorded


def save_declarations(binary: Path, source: Path, file: Path) -> None:
    with sandbox(binary) as program, tarfile.open(file, "w:xz") as archive:
        program.start_testnet("--validators 1")
        program.write("openapi.json", fetch(f"{program.url('testnet/node0')}/openapi.json"))
        for one in (program.folder / "openapi.json", *sorted((source / TYPES).iterdir())):
            archive.add(one, one.name)
