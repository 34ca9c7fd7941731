"""Holds verdicts, `/ready` and problems against what the search knows about each node.

Nodes need time to notice a fault or its end, so each answer must become true within `SETTLE_SECONDS`.
"""

import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from nodes import Layout, Node, Role, add_remote, command
from promises import Promise, expect
from world import World, step

from tintype import TakeSnapshot

# Long enough for the connections to a suspended relay to time out on a busy machine.
SETTLE_SECONDS = 60
RETRY_SECONDS = 0.3
# A validator that has attested none of so many snapshots must be unknown.
STALE_SNAPSHOTS = 6
DIFFERS = 4
COMMANDS = (("verify", "roots"), ("verify", "roots", "--no-strict"), ("status",))


class Knowledge:
    """The search's own view. A node behind a diverged relay or a wrong clock is neither live nor lost."""

    def __init__(self, world: World) -> None:
        self.world, nodes = world, world.net.nodes
        self.validators, self.live = world.validators(), world.live()
        self.diverged = world.net.having("diverged")
        self.answering = [node for node in nodes if node.state not in ("stopped", "paused")]
        may_follow = world.with_quorum(world.net.having("running", "diverged"))
        # The nodes that cannot get new blocks.
        self.lost = [node for node in nodes if node not in may_follow or node in self.diverged]
        self.has_wrong_clock = any(node.clock for node in nodes)
        # The validators whose attestations reach every live node.
        self.heard = [node for node in self.validators if node in self.live or self._has_diverged_in_reach(node)]
        # After a restore, a node's settings, its folder and the genesis can each give it another name.
        in_genesis = {one["public_key"]: one["name"] for one in world.net.genesis["validators"]}
        self.named = {node.settings()["name"]: node for node in nodes}
        self.named |= {in_genesis.get(node.key.public_key): node for node in nodes}
        self.named |= {name: node for node in nodes for name in (node.name, node.url, node.key.public_key)}

    def _has_diverged_in_reach(self, node: Node) -> bool:
        return node in self.diverged and any(other in self.live for other in self.world.net.neighbours(node))

    def is_true(self, node: Node, problem: str) -> bool:
        diverged = (label for one in self.diverged for label in (one.name, one.key.address_bech32))
        causes = {
            "has signed another state root": any(f" {label} " in problem for label in diverged),
            "this node has diverged": node in self.diverged,
            "clock": self.has_wrong_clock,
            "cannot follow the chain": node not in self.live,
            "the chain is stalled": node not in self.live,
            "votes do not count": node not in self.live,
            "absent": not all(one in self.live for one in (node, *self.validators)),
        }
        return any(words in problem and has_cause for words, has_cause in causes.items())

    def faults_of_probe(self, node: Node) -> Iterator[str]:
        if node in (self.lost if node.is_ready() else self.live):
            yield f"/ready of {node.name} {'passes' if node in self.lost else 'fails'}"

    def faults_of_status(self, node: Node) -> Iterator[str]:
        if not (status := node.get("status")):
            yield f"{node.name} does not answer"
            return
        yield from (f"{node.name} says: {text}" for text in status["problems"] if not self.is_true(node, text))
        if node in self.lost and not status["problems"]:
            yield f"{node.name} gets no blocks, and reports no problem"
        if node in self.live and status["absent_validators"] is not None:
            absent = {one["address"] for one in status["absent_validators"]}
            for one in self.validators:
                if one in (self.live if one.key.address in absent else self.lost):
                    yield f"{node.name} calls {one.name} {'absent' if one in self.live else 'present'}"

    def faults_of_links(self, node: Node) -> Iterator[str]:
        """The core of a line shares addresses, so a node that joins it may find the first relay."""
        net = self.world.net
        peers = {peer["public_key"] for peer in (node.get("peers") or {}).get("peers", ())}
        for other in set(net.nodes) - set(net.neighbours(node)) if not node.discovers else ():
            is_found = net.layout is Layout.LINE and other.role is Role.CORE and node is net.in_role(Role.RELAY)[0]
            if other.key.public_key in peers and not is_found and net.layout is not Layout.MESH:
                yield f"{node.name} is connected to {other.name}"

    def faults_of_attestations(self, height: int, node: Node) -> Iterator[str]:
        signed = (node.get("attestations") or {}).get("attestations", ())
        heights = {one["validator"]: one["height"] for one in signed}
        for one in self.heard if node in self.live else ():
            if (newest := heights.get(one.key.public_key, 0)) < (height if one in self.live else 1):
                yield f"{node.name} has the attestation of {one.name} for block {newest}, and not {height}"

    def faults_of_verdict(self, node: Node, verdict: Any, selected: list[Node]) -> Iterator[str]:
        result, is_attested = verdict["result"], verdict.get("evidence") == "attestation"
        is_seen = node in selected and node in self.answering
        is_seen |= node in self.heard and any(one in self.live for one in selected)
        if result == "agrees":
            block = self.world.chain.blocks.get(verdict["height"])
            has_evidence = node not in self.lost and not set(selected) <= set(self.lost)
            is_true = (has_evidence if is_attested else node in self.answering) and node not in self.diverged
            is_true &= not block or block.header.state_root == verdict["root"]
        elif result == "differs":
            is_true = node in self.diverged
        else:
            is_true = not (is_seen and node in self.live + self.diverged)
        if not is_true:
            yield f"{node.name} is {node.state}{', gets no blocks' * (node in self.lost)}, but: {verdict}"

    def faults_of_command(self, words: tuple[object, ...], selected: list[Node]) -> Iterator[str]:
        code, report = command(self.world.program, *words)
        shown = f"`{' '.join(map(str, words))}`".replace(f"{self.world.program.folder}/", "")
        verdicts: dict[Node, Any] = {}
        for entry in (entry for part in ("nodes", "left_out", "others") for entry in report.get(part, ())):
            if node := self.named.get(entry.get("node_key") or entry["name"]):
                verdicts[node] = entry["verdict"]
        for node, verdict in verdicts.items():
            yield from (f"{shown}: {fault}" for fault in self.faults_of_verdict(node, verdict, selected))

        is_strict = "verify" in words and "--no-strict" not in words
        judged = selected + self.validators * (is_strict or "--node" not in words)
        is_sound = all(node in self.live for node in (*selected, *self.validators)) and not self.has_wrong_clock
        results = {verdicts.get(node, {}).get("result") for node in judged}
        if None in results and any(node in self.live for node in selected):
            yield f"{shown} has verdicts only for {[node.name for node in verdicts]}: {report.get('error')}"
        must_fail = is_strict and results != {"agrees"} or "status" in words and set(selected) & set(self.lost)
        if "differs" in results and code != DIFFERS or must_fail and not code or is_sound and code:
            yield f"{shown} exits with {code}: {report.get('error')}"


def hold(promise: Promise, why: str, checks: list[Callable[[], Iterator[str]]], between: Callable[[], object]) -> None:
    """Repeats each check until it finds no fault."""
    deadline = time.monotonic() + SETTLE_SECONDS
    while True:
        with ThreadPoolExecutor() as pool:
            found = list(pool.map(lambda check: list(check()), checks))
        checks = [check for check, faults in zip(checks, found, strict=True) if faults]
        if not checks or time.monotonic() > deadline:
            break
        between()
        time.sleep(RETRY_SECONDS)
    expect(not checks, promise, f"with {why}: {'; '.join(fault for faults in found for fault in faults)}")


def desk_for(world: World, node: Node) -> Path:
    """The folder of an auditor who reaches only this node."""
    folder = world.net.home.with_name(f"{world.net.home.name}-auditor-{node.name}")
    if not folder.exists():
        folder.mkdir()
        shutil.copy(world.net.genesis_file, folder)
        add_remote(world.program, node.name, node.url, folder)
    return folder


def take_snapshot(world: World) -> None:
    if world.has_quorum():
        world.tick(TakeSnapshot())


def judge_verdicts(world: World) -> None:
    net, random = world.net, world.random
    why = ", ".join(f"{node.name} {node.state}, {node.clock} s off" for node in world.faulty()) or "no fault"
    world.note(f"verdicts, probes and problems, with {why}")
    if world.has_quorum():
        world.settle()
    height = world.chain.height
    take_snapshot(world)
    known = Knowledge(world)
    for promise, check in (
        (Promise.VERDICT, partial(known.faults_of_attestations, height)),
        (Promise.READY, known.faults_of_probe),
        (Promise.HEALTH, known.faults_of_status),
        (Promise.LAYOUT, known.faults_of_links),
    ):
        hold(promise, why, [partial(check, node) for node in known.answering], world.chain.advance)

    asked: list[tuple[tuple[object, ...], list[Node]]] = [((*random.choice(COMMANDS), "--dir", net.desk), net.nodes)]
    for node in known.answering:
        places = [("--dir", desk_for(world, node))] * 2 + [
            ("--dir", node.folder),
            ("--node", node.name, "--dir", net.desk),
        ]
        asked.append(((*random.choice(COMMANDS), *random.choice(places)), [node]))
    snapshots = iter(range(STALE_SNAPSHOTS))

    def age_attestations() -> None:
        """A node that gets no reports about absences sees a validator's death only by the age of its attestation."""
        if next(snapshots, None) is not None:
            take_snapshot(world)

    hold(Promise.VERDICT, why, [partial(known.faults_of_command, *one) for one in asked], age_attestations)


@step(2, lambda world: world.running())
def check_verdicts(world: World) -> None:
    judge_verdicts(world)
