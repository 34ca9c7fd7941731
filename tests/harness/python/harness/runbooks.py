"""Reads commands from the manual, and types them on a host as its operator would.

    paris.do(Section("guide/nodes.md#4-check-the-network").command("tintype verify roots"))

A command that has left its section, or lacks a text that is to be replaced, fails the caller.
"""

import json
import re
import shutil
import subprocess
import textwrap
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness.hosts import PATH, Host
from harness.program import ROOT

NODE_FOLDER = "var/lib/tintype"
TLS_FOLDER = "etc/tintype/tls"
FENCE = re.compile(r"^ *```(\w+)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
# Hosts share the machine's system, so these folders move into their homes.
SYSTEM_PATH = re.compile(r"(?<=[ =])(?=/var/lib/|/backups/|/etc/tintype/)")


def replaced(text: str, changes: Mapping[str, str]) -> str:
    """Makes all changes at once, so that none applies to the result of another."""
    missing = [old for old in changes if old not in text]
    assert not missing, f"the manual's `{text}` lacks {missing}"
    pattern = "|".join(map(re.escape, sorted(changes, key=len, reverse=True)))
    return re.sub(pattern, lambda found: changes[found[0]], text) if changes else text


class Section:
    """The text from a heading to the next one, named as in a link."""

    def __init__(self, link: str) -> None:
        self.link = link
        page, anchor = link.split("#")
        parts = re.split(r"^#+ (.*)\n", (ROOT / "docs" / page).read_text(), flags=re.MULTILINE)
        anchors = [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in parts[1::2]]
        assert anchor in anchors, f"docs/{link} does not exist"
        self.text = parts[2 + 2 * anchors.index(anchor)]

    def blocks(self, language: str) -> list[str]:
        return [textwrap.dedent(code) for kind, code in FENCE.findall(self.text) if kind == language]

    def script(self, start: str) -> list[str]:
        """The command that begins with `start`, and the rest of its block."""
        for block in self.blocks("sh"):
            lines = [" ".join(line.split(" #")[0].split()) for line in block.replace("\\\n", "").splitlines()]
            for index, line in enumerate(lines):
                if line.startswith(start):
                    return lines[index:]
        raise AssertionError(f"docs/{self.link} has no command `{start}`")

    def command(self, start: str, changes: Mapping[str, str] | None = None) -> str:
        return replaced(self.script(start)[0], changes or {})

    def inline(self, command: str) -> str:
        """A command that stands in a sentence."""
        assert f"`{command}`" in " ".join(self.text.split()), f"docs/{self.link} does not mention `{command}`"
        return command


@dataclass
class Operator:
    """A shell on one host, with a `tintype` of its own. `profile` runs before each command."""

    name: str
    host: Host
    profile: str
    has_tls: bool = False
    _node: subprocess.Popen[str] | None = None

    @property
    def url(self) -> str:
        return f"{'https' if self.has_tls else 'http'}://{self.host.address}:26001"

    def make_certificate(self) -> str:
        """Returns the certificate with which this host's node is to serve TLS."""
        (self.host.folder / TLS_FOLDER).mkdir(parents=True, exist_ok=True)
        changes = {"paris": self.name, "192.0.2.1": self.host.address}
        self.do(Section("guide/nodes.md#1-create-the-nodes").command("openssl", changes))
        self.has_tls = True
        return (self.host.folder / TLS_FOLDER / f"{self.name}.pem").read_text()

    def trust(self, certificates: str) -> None:
        """Appends to the CA file. The profile gets the runbook's variable for it, unless it has one."""
        if "TINTYPE_CA_FILE" not in self.profile:
            self.profile += "\n" + Section("guide/nodes.md#2-make-the-genesis").command("export")
        [path] = re.findall(r"TINTYPE_CA_FILE=~?/(\S+)", self.profile)
        file = self.host.ca_file = self.host.folder / path
        file.parent.mkdir(parents=True, exist_ok=True)
        with file.open("a") as bundle:
            bundle.write(certificates)

    def install(self, program: Path) -> None:
        """A running node keeps its old program, as when a package is upgraded."""
        link = self.host.folder / "bin/tintype"
        link.parent.mkdir(exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(program)

    def do(self, line: str, exit_code: int = 0) -> str:
        """Returns the output. The operator stands in for systemd, which the hosts lack."""
        if service := {"systemctl start tintype": self.start, "systemctl stop tintype": self.stop}.get(line):
            service()
            return ""
        done = self.host.attempt(*self._shell(line))
        assert done.returncode == exit_code, f"{self.name}: `{line}`: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def ask(self, line: str, exit_code: int = 0) -> Any:
        return json.loads(self.do(f"{line} --json", exit_code))

    def spawn(self, line: str, log: str) -> subprocess.Popen[str]:
        return self.host.spawn(*self._shell(f"exec {line}"), log=log)

    def start(self) -> None:
        self._node = self.spawn(Section("guide/nodes.md#3-start-the-nodes").command("tintype node"), "node")

    def stop(self) -> None:
        assert self._node and self._node.poll() is None, f"the node of {self.name} has ended by itself"
        assert self.host.stop(self._node) == 0, f"the node of {self.name} did not stop cleanly"

    def _shell(self, line: str) -> tuple[list[str], dict[str, str]]:
        home = self.host.folder
        script = SYSTEM_PATH.sub("~", f"{self.profile}\n{line}")
        return ["bash", "--norc", "-ec", script], {"HOME": str(home), "PATH": f"{home}/bin:{PATH}"}


def printed(field: str, output: str) -> str:
    """What an operator copies from the output of a command."""
    found = re.search(rf"^{field} +(\S+)", output, re.MULTILINE)
    assert found, f"no `{field}` in: {output}"
    return found[1]


def hand_over(source: Operator, path: str, target: Operator, to: str) -> None:
    """The only way of a file from one host to another."""
    origin, copy = source.host.folder / path, target.host.folder / to
    assert not {"key", "keys", "node.key"} & {file.name for file in (origin, *origin.rglob("*"))}, (
        f"{path} has a secret"
    )
    copy.parent.mkdir(parents=True, exist_ok=True)
    if origin.is_dir():
        shutil.copytree(origin, copy)
    else:
        shutil.copy(origin, copy)
