"""An operator who does only what the product prints, and checks its conditions by the search's record."""

import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from certified import records_of
from nodes import Node, addresses, command, succeed, wait
from promises import Broken, Promise, expect
from world import World

# Each problem is reported within this time, so a restore that is left after it has no alternative.
REPORT_SECONDS = 14
# A node's problem may outlast its cause by this much.
RESTART_AFTER_SECONDS = 3
# The tags of a vote and of a proposal in the write-ahead log.
SIGNED_RECORDS = (b"\0\0\0\0", b"\0\0\0\1")
# These check nothing, or have a condition that always holds here.
HARMLESS = ("start", "resume", "start_signer", "from_backup", "rejoin", "repair", "hand_over")
COMMANDS_MAX = 20


@dataclass
class Operator:
    world: World
    # Nodes that are not in the world's network.
    guests: list[Node] = field(default_factory=list)
    # Restarts the guests' signer with a command.
    run_signer: Callable[[str], None] | None = None
    # For each node that has lost its votes, the last height at which it had signed.
    signed_up_to: dict[Node, int] = field(default_factory=dict)
    saved_keys: dict[Node, Path] = field(default_factory=dict)
    # Whether a third of the power has lost its votes, or every node a block.
    may_restore: bool = False
    commands: int = 0
    seen_at: dict[tuple[Node, str], float] = field(default_factory=dict)

    def record_votes(self, node: Node) -> None:
        """Call this before a stopped node loses its write-ahead log."""
        own, file = bytes.fromhex(node.key.address), node.folder / "wal/promises"
        records = records_of(file) if file.exists() else ()
        signed = (height for height, _, payload in records if payload[:4] in SIGNED_RECORDS and own in payload)
        self.signed_up_to[node] = max(signed, default=self.world.logs.heads.get(node.folder, 0))
        powers = self.world.chain.state.validators[1]
        forgetful = sum(powers.get(one.key.address, 0) for one in self.signed_up_to)
        self.may_restore |= 3 * forgetful >= sum(powers.values())

    def follow_remedies(self) -> dict[Node, str]:
        """Goes on until no node prints a remedy. If only a restore is left, returns each node's command."""
        printed: list[tuple[Node, Any]] = []

        def choose() -> list[tuple[Node, Any]] | bool:
            printed[:] = self._printed()
            now, keys = time.monotonic(), [(node, remedy["kind"]) for node, remedy in printed]
            self.seen_at = {key: self.seen_at.get(key, now) for key in keys}
            usable = [pair for pair in printed if self._applies(*pair)]
            return sorted(usable, key=lambda pair: pair[1]["kind"] not in HARMLESS) or not printed

        while True:
            first_blocks = {node: self.world.first_block_of(node) for node in self.world.net.nodes}
            try:
                chosen = wait(Promise.REMEDY, "", choose)
            except Broken:
                # A hole is filled at the lowest priority, so on busy cores only its progress counts.
                if any(self.world.first_block_of(node) < first_blocks.get(node, 0) for node, _ in printed):
                    continue
                left = [(node.name, remedy["kind"], remedy.get("height")) for node, remedy in printed]
                problems = {
                    text[:150] for node, _ in printed for text in (node.get("status") or {}).get("problems", ())
                }
                raise Broken(Promise.REMEDY, f"none of {left} helps against {problems}") from None
            if isinstance(chosen, bool):
                return {}
            milder = [pair for pair in chosen if pair[1]["kind"] != "restore"]
            if not milder:
                return {node: one["command"] for node, one in printed if one["kind"] == "restore" and one["command"]}
            self._run(*milder[0])
            self.seen_at = {}

    def _printed(self) -> list[tuple[Node, Any]]:
        program, net, printed = self.world.program, self.world.net, []
        of_testnet = command(program, "status", "--dir", net.home)[1]["nodes"] if net.is_testnet else []
        for node in sorted((*net.nodes, *self.guests), key=lambda node: not node.folder.exists()):
            if not node.folder.exists():
                found = node.launch(program) | {"state": "stopped"}
            elif node.is_in_testnet:
                found = next(one for one in of_testnet if one["name"] == node.name)
            else:
                found = command(program, "status", "--ready", "--dir", node.folder)[1]["nodes"][0]
            node.state = found["state"] if found["state"] in ("stopped", "paused") else "running"
            printed += [(node, remedy) for remedy in found["remedies"]]
        return printed

    def _applies(self, node: Node, remedy: Any) -> bool:
        lasted = time.monotonic() - self.seen_at[node, remedy["kind"]]
        match remedy["kind"]:
            case "vote_from":
                return bool(self.signed_up_to.get(node, remedy["height"]) < remedy["height"])
            case "restart" | "accept_hole" | "start_signer" | "hand_over":
                return lasted > RESTART_AFTER_SECONDS
            case "rejoin":
                return bool(self._hosts_for(node))
            case "restore":
                return self.may_restore and bool(remedy["command"]) and lasted > REPORT_SECONDS
            case kind:
                return kind in HARMLESS

    def _run(self, node: Node, remedy: Any) -> None:
        self.world.note(f"  {remedy['command']}".replace(f"{self.world.program.folder}/", ""))
        self.commands += 1
        expect(self.commands <= COMMANDS_MAX, Promise.REMEDY, "the remedies go in a circle")
        for line in remedy["command"].split(" && "):
            if failure := self._type(node, line):
                further = [one for one in failure.get("remedies", ()) if one["kind"] in HARMLESS]
                if not further:
                    raise Broken(Promise.REMEDY, f"`{line}` fails: {failure['error']}")
                self._run(node, further[0])

    def _type(self, node: Node, line: str) -> Any:
        """Returns the error of a command that fails."""
        program, net = self.world.program, self.world.net
        match line.split():
            case ["tintype", "node", *_]:
                net.end(node, "stop")
                return node.launch(program, line.removeprefix("tintype "))
            case ["tintype", "signer", *_] if self.run_signer:
                return self.run_signer(line.removeprefix("tintype "))
            case ["tintype", "join", *words]:
                host = self._hosts_for(node)[0]
                invitation = wait(Promise.REMEDY, "a node invites", lambda: self._invitation(host))
                given = {'"$LINE"': invitation, '"$KEY_FILE"': self.saved_keys[node]}
                # These were the operator's options, too, when it first made the folder.
                options = addresses(node.port, sorted(node.dials)) + ["--no-discovery"] * (not node.discovers)
                succeed(program, "join", *(given.get(word, word) for word in words), *options, promise=Promise.REMEDY)
                node.read_links()
            case ["tintype", *words]:
                code, document = command(program, *words)
                return code and document
            case _:
                subprocess.run(["sh", "-ec", line], check=True)
        return None

    def _hosts_for(self, node: Node) -> list[Node]:
        """The nodes that can invite it, beginning with those that have kept their disks."""
        hosts = (one for one in self.world.net.neighbours(node) if one.state == "running")
        return sorted(hosts, key=lambda one: (one in self.signed_up_to, one.port not in node.dials))

    def _invitation(self, host: Node) -> Any:
        return command(self.world.program, "invite", "--force", "--dir", host.folder)[1].get("invitation")
