"""Steps that back a chain up, destroy it, and restore it from what is left."""

import hashlib
import json
import shutil
import subprocess
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from certified import Block, Outcome, is_of_a_user
from harness.program import stop
from layouts import complete_layout, create_sentries
from members import judge_members
from nodes import APP_TOKEN, Layout, Network, Node, Role, addresses, command, succeed, wait
from orders import Order
from promises import Promise, expect
from rekeying import judge_keys
from sending import send_a_burst
from world import LAST_VALID, SOME_NODE, World, step

from tintype import Client, Genesis, SecretKey, TakeSnapshot
from tintype.blocks import OUTCOMES


@dataclass
class Source:
    """Arguments of `restore`, and what the search knows of their content."""

    paths: list[Path]
    # It has all blocks from `first` to `last`, and can restore each height from `oldest` on.
    first: int
    oldest: int
    last: int
    pictures: list[int] = field(default_factory=list)
    nodes: list[Node] = field(default_factory=list)


class Backup:
    """A running `tintype backup`. With each line it says that something is durable."""

    def __init__(self, world: World) -> None:
        self.world, self.place = world, world.new_folder("backup")
        self.log = self.place.with_suffix(".lines")
        self.log.touch()
        # The number of the first line after each start.
        self.starts: list[int] = []
        self.start()
        wait(Promise.PAST, "the backup has a snapshot", lambda: self.lines("snapshot"))
        self.first = min(map(world.first_block_of, world.running()))

    def start(self) -> None:
        program, every = self.world.program, self.world.random.choice(("1", "25"))
        line: list[str | Path] = [program.binary, "--json", "backup", self.place, "--every", every]
        self.starts.append(self.log.read_text().count("\n"))
        with self.log.open("a") as lines, self.place.with_suffix(".log").open("a") as errors:
            process = subprocess.Popen(
                [*line, "--dir", self.world.net.desk], env=program.env, stdout=lines, stderr=errors, text=True
            )
        self.process = process
        program.cleanup.callback(stop, process)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def lines(self, kind: str) -> list[Any]:
        found = [json.loads(line) for line in self.log.read_text().splitlines(keepends=True) if line.endswith("\n")]
        for number, line in enumerate(found):
            # Like any command, it fails if it reaches no node at its start.
            is_excused = number in self.starts and line.get("error", {}).get("code") in ("unreachable", "not_ready")
            expect("error" not in line or is_excused, Promise.LIVE, f"the backup has ended: {line}")
        return [line for line in found if line.get("kind") == kind]

    def source(self) -> Source:
        snapshots = [line["height"] for line in self.lines("snapshot")]
        last = max([snapshots[-1], *(line["to"] for line in self.lines("blocks"))])
        if self.lines("gap"):
            return Source([self.place], LAST_VALID, snapshots[-1], last, snapshots[-1:])
        return Source([self.place], self.first, snapshots[0], last, snapshots[-1:])


def take_snapshot(world: World) -> None:
    """Waits until all nodes have a new snapshot, whose picture may show a backlog."""
    world.settle()
    height = world.chain.height
    send_a_burst(world, takes_snapshot=True)
    world.tick(TakeSnapshot())

    def is_pictured() -> bool:
        world.tick()
        newest = [((node.get("status") or {}).get("snapshot") or {"height": 0})["height"] for node in world.running()]
        return min(newest) > height and any(page.is_last for _, page in world.chain.reports(min(newest), LAST_VALID))

    wait(Promise.LIVE, "all nodes have a snapshot with a picture", is_pictured)


@step(2, lambda world: world.is_calm() or "backup" in world.kept)
def back_up(world: World) -> None:
    """Starts a backup. One that runs is killed, verified and started again."""
    if backup := world.kept.get("backup"):
        world.note("kill, verify and start the backup")
        backup.kill()
        # It may have been killed before it had the older blocks.
        options = ("--genesis", world.net.genesis_file, "--allow-incomplete")
        code, answer = command(world.program, "backup", "verify", backup.place, *options)
        is_whole = code == 0 and answer["to"] >= backup.source().last
        expect(is_whole or backup.lines("gap"), Promise.PAST, f"`backup verify` says {answer}")
        backup.start()
    else:
        world.note("start a backup")
        take_snapshot(world)
        world.kept["backup"] = Backup(world)


@step(1.5, lambda world: world.is_calm())
def export(world: World) -> None:
    world.note("export a snapshot")
    take_snapshot(world)
    file = world.new_folder("archive")
    height = succeed(world.program, "snapshot", "export", "latest", file, "--dir", world.net.desk)["height"]
    succeed(world.program, "snapshot", "verify", file, "--genesis", world.net.genesis_file)
    world.kept["archive"] = Source([file], LAST_VALID, height, height, [height])


def destroy(world: World) -> None:
    """Kills all processes, half of the time while transactions are on their way."""
    if world.random.random() < 0.5:
        send_a_burst(world, takes_snapshot=False)
    world.close_libraries()
    for node in world.random.sample(world.net.nodes, len(world.net.nodes)):
        world.net.end(node, "kill")
    if backup := world.kept.get("backup"):
        backup.kill()
    world.chain.advance()


def choose_source(world: World) -> Source:
    random, heads = world.random, world.logs.heads
    usable = [node for node in world.net.nodes if node.folder in heads and any(node.folder.glob("ledger/*.log"))]
    nodes = random.choice((usable, random.sample(usable, random.randint(1, len(usable)))))
    newest = max(nodes, key=lambda node: heads[node.folder])
    first, last = world.first_block_of(newest), heads[newest.folder]
    oldest = world.first_block if first <= world.first_block else last
    choices = [folders := Source([node.folder for node in nodes], first, oldest, last, nodes=nodes)]
    if "backup" in world.kept:
        choices += [backup := world.kept["backup"].source()] * 2
        ends = max(folders, backup, key=lambda source: source.last)
        choices.append(Source(backup.paths + folders.paths, ends.first, ends.oldest, ends.last, nodes=nodes))
    return random.choice(choices + ([world.kept["archive"]] if "archive" in world.kept else []))


def owed_by(world: World, source: Source) -> list[Order]:
    """What the source's nodes have accepted, and what its picture lists or should list."""
    names = {node.name for node in source.nodes} | ({SOME_NODE} if source.nodes == world.net.nodes else set())
    owed = [order for order in world.orders.all if names & order.accepted.keys()]
    nodes = {node.key.address: node.name for node in world.net.nodes}
    for height in source.pictures:
        cut_ms = world.chain.blocks[height].header.time
        for address, page in world.chain.reports(height, source.last):
            listed = (*page.from_clients, *page.from_other_nodes, *page.from_validators)
            for order in world.orders.all:
                is_earlier = page.is_last and order.accepted.get(nodes.get(address, ""), cut_ms) < cut_ms
                owed += [order] * bool(order.signed and (is_earlier or order.signed.id.startswith(listed)))
    return owed


def digests(source: Source) -> set[tuple[Path, bytes]]:
    files = (file for path in source.paths for file in (path, *path.rglob("*")) if file.is_file())
    return {(file, hashlib.sha256(file.read_bytes()).digest()) for file in files}


def restore_testnet(world: World, arguments: list[object], heirs: list[Node]) -> tuple[Any, Network]:
    home, keys = (
        world.new_folder("restored"),
        [word for node in heirs for word in ("--validator-key", node.folder / "key")],
    )
    options = ["--validators", world.random.choice((1, 4)), "--base-port", world.program.reserve_ports(), *keys]
    options += ["--sentries"] * (world.net.layout is Layout.SENTRIES)
    report = succeed(world.program, "restore", *arguments, *options, "--dir", home)
    return report, Network.of_testnet(world.program, home, world.net.layout)


def restore_hosts(world: World, arguments: list[object], heirs: list[Node], is_private: bool) -> tuple[Any, Network]:
    """Four members restore with one key each, and must arrive at one chain id."""
    home, first_port = world.new_folder("members"), world.program.reserve_ports()
    files = [node.folder / "key" for node in heirs]
    while len(files) < 4:
        files.append(world.new_folder("key"))
        files[-1].touch(0o600)
        files[-1].write_text(world.random.randbytes(32).hex())
    hosts = {world.new_folder("host"): file for file in files}
    members = [f"{host.name}={SecretKey.load(file).public_key_bech32}" for host, file in hosts.items()]
    ports, reports = [first_port + 2 * index for index in range(len(hosts))], []
    has_sentries = world.net.layout is Layout.SENTRIES
    sentries = [(port + 2 * len(hosts), world.random.randbytes(32).hex().encode()) for port in ports if has_sentries]
    for index, (host, file) in enumerate(hosts.items()):
        world.random.shuffle(members)
        options = [word for member in members for word in ("--validator", member)]
        options += addresses(ports[index], [sentries[index][0]] if has_sentries else ports)
        options += ["--no-discovery"] * has_sentries
        for _, secret in sentries if is_private else ():
            options += ["--member", SecretKey(secret.decode()).public_key_bech32]
        reports.append(
            succeed(world.program, "restore", *arguments, *options, "--label", home.name, "--key", file, "--dir", host)
        )
    expect(len({report["chain_id"] for report in reports}) == 1, Promise.LIVE, "the members have different chain ids")
    nodes = [Node(host, False) for host in hosts]
    for node, heir in zip(nodes, heirs, strict=False):
        node.tokens = heir.tokens
    if has_sentries:
        nodes += create_sentries(world, nodes, sentries)
    return reports[0], Network(world.program, home, nodes, world.net.layout)


def take_over(world: World, net: Network, last: int, newest: int) -> None:
    """Continues the model with the restored chain, whose first block has what waited.

    It has the members and keys of `newest`, the last block in the sources.
    """
    chain = world.chain
    kept = chain.states[min(newest, chain.height)].access if newest > last else None
    wait(Promise.LIVE, "the restored chain begins", lambda: net.nodes[0].ready_height() > last)
    with world.logs.lock:
        world.net = net
        chain.go_back(min(last, chain.height), Promise.LIVE)
    world.orders.go_back(last)
    chain.restores[last + 1] = net.genesis
    # The votes in the write-ahead logs can certify a block that no node lived to log.
    client = Client(net.nodes[0].url, trust=Genesis.load(net.genesis_file), token=APP_TOKEN)
    for height in range(chain.height + 1, last + 2):
        block = client.block(height, details=True)
        transactions = tuple(detail.transaction for detail in block.transactions_detail or ())
        outcomes = tuple(Outcome(OUTCOMES.index(outcome), 0) for outcome in block.outcomes)
        chain.append(Block(block.hash, block.header, transactions, None, block.certificate, outcomes), kept)
    world.first_block = last + 1
    if (access := chain.state.access).is_private:
        sentries = {node.key.public_key for node in net.in_role(Role.RELAY)}
        chain.state.access = replace(access, members=access.members | sentries)


def check_past(world: World, source: Source, report: Any) -> None:
    node, last = world.net.nodes[0], world.first_block - 1
    blocks = {height: node.get(f"blocks/{height}") for height in range(1, last + 1)}
    for height, block in blocks.items():
        expect(
            not block or block["hash"] == world.chain.blocks[height].hash, Promise.PAST, f"block {height} is another"
        )
    world.past_from = max((height for height, block in blocks.items() if not block), default=0) + 1
    expect(world.past_from <= source.first, Promise.PAST, f"the past begins at {world.past_from}, not {source.first}")
    world.has_hole = any(blocks[height] for height in range(1, world.past_from))
    is_told = not (world.has_hole and report["complete"])
    expect(is_told, Promise.PAST, f"a past with a hole below {world.past_from} is complete")


def check_report(world: World, report: Any, later: dict[str, str]) -> None:
    """`later` has the outcomes in the source's blocks after the last restored one."""
    executed = world.chain.executed
    lines = {line["id"]: line["outcome"] for line in report["transactions"]}
    for id in lines.keys() | {tx.id for tx in world.chain.blocks[world.first_block].transactions if is_of_a_user(tx)}:
        truth = ["inadmissible", "dropped"]
        if id in executed:
            truth = ["applied" if executed[id].effect.outcome == "applied" else "failed"]
        expect(lines.get(id) in truth, Promise.ONCE, f"the report calls {id} {lines.get(id)}, and not {truth}")
    undone = {id for id, outcome in later.items() if id not in executed or executed[id].effect.outcome != outcome}
    named = set(report.get("undone", {}).get("ids", ()))
    expect(undone <= named, Promise.UNDONE, f"it takes back {len(undone)} transactions, and names {len(named)}")


def check_replaced(world: World, old: Node) -> None:
    line: list[str | Path] = [world.program.binary, "--json", "node", "--dir", old.folder]
    with subprocess.Popen(line, env=world.program.env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        wait(Promise.REPLACED, "the old node ends or answers", lambda: process.poll() is not None or old.get("status"))
        process.kill()
        expect(b'"replaced"' in process.communicate()[0], Promise.REPLACED, f"{old.name} starts again")


def a_height(world: World, source: Source) -> int | None:
    """One for `--to-height`. Where it can, it mostly undoes a change of members or keys."""
    random, states = world.random, world.chain.states
    heights = range(max(source.oldest, source.last - 20), source.last + 1)
    before = [at for at in heights if at < len(states) and states[at].access != states[-1].access]
    return random.choice(before or heights) if random.random() < (0.7 if before else 0.3) else None


def check_running(world: World) -> None:
    for node in world.running()[:1]:
        _, answer = command(world.program, "restore", node.folder, "--dir", world.new_folder("unused"))
        is_refused = answer.get("error", {}).get("code") == "node_running"
        expect(is_refused, Promise.REPLACED, f"a restore beside the running {node.name} says {answer}")


def check_lost_logs(world: World, source: Source) -> None:
    """A folder without its logs never passes for complete."""
    for node in source.nodes[:1]:
        copy = world.new_folder("emptied")
        shutil.copytree(node.folder, copy, ignore=shutil.ignore_patterns("ledger*", "wal*", "scratch"))
        code, answer = command(world.program, "restore", copy, "--dry-run", "--dir", world.new_folder("unused"))
        expect(code != 0, Promise.ONCE, f"a restore without the logs of {node.name} says {answer}")


def restore(world: World, to_hosts: bool) -> None:
    random, chain, old = world.random, world.chain, world.net
    check_running(world)
    destroy(world)
    source = choose_source(world)
    check_lost_logs(world, source)
    to_height = a_height(world, source)
    in_flight = random.choice(("keep", "keep", "keep", "drop"))
    options = ["--in-flight", in_flight, *(["--to-height", to_height] if to_height else [])]
    heirs = random.sample(old.nodes, random.choice((0, 1)))
    shown = " ".join(map(str, [*(path.name for path in source.paths), *options]))
    world.note(f"destroy at block {chain.height}; restore {shown}, with the key of {[node.name for node in heirs]}")
    arguments, before = [*source.paths, *options], digests(source)
    code, _ = command(world.program, "restore", *arguments, "--dry-run", "--dir", world.new_folder("unused"))
    # The folder of an heir can have blocks that the source is missing.
    arguments += ["--allow-incomplete"] * bool(code or heirs)
    rehearsal = succeed(world.program, "restore", *arguments, "--dry-run", "--dir", world.new_folder("unused"))
    expect(not (code and rehearsal["complete"]), Promise.ONCE, "a complete restore was refused")
    expect(digests(source) == before, Promise.REPLACED, "a dry run has changed its source")
    last = rehearsal["continues"]["height"]
    is_allowed = last == to_height if to_height else source.last <= last <= chain.height + 1
    expect(is_allowed, Promise.ONCE, f"it continues block {last}, but the source has {source.last}")
    owed = owed_by(world, source) if in_flight == "keep" and not to_height and rehearsal["complete"] else []
    owed = [order for order in owed if not world.orders.may_be_dropped(order, min(last, chain.height))]
    later = {id: one.effect.outcome for id, one in chain.executed.items() if last < one.height <= source.last}

    undone = rehearsal.get("undone") or {"blocks": 0, "unread_blocks": 0}
    newest = max(source.last, last + undone["blocks"] - undone["unread_blocks"])
    if to_hosts:
        report, net = restore_hosts(world, arguments, heirs, chain.states[min(newest, chain.height)].access.is_private)
    else:
        report, net = restore_testnet(world, arguments, heirs)
    changed = {file.name for file, _ in digests(source) ^ before}
    expect(changed <= {"replaced"}, Promise.REPLACED, f"a restore has changed {changed} in its source")
    expect(report["continues"] == rehearsal["continues"], Promise.ONCE, "the dry run has continued another block")
    take_over(world, net, last, newest)
    carried = [id for id, one in chain.executed.items() if one.height > last]
    expect(in_flight == "keep" or not carried, Promise.ONCE, f"it has carried {carried} unasked")
    for order in owed:
        expect(not (order.signed and chain.state.admits(order.signed)), Promise.WAITED, f"it has dropped {order}")
    check_report(world, report, later)
    check_past(world, source, report)
    for node in heirs:
        check_replaced(world, node)
        succeed(world.program, "restore", *arguments, "--dry-run", "--dir", world.new_folder("unused"))
    go_on(world)


def go_on(world: World) -> None:
    """Forgets what belongs to the old chain, and waits for the restored one."""
    for order in world.orders.all:
        order.accepted, order.signed = {}, None
    lasting = ("position", "receiving", "mirror", "proofs")
    world.kept = {name: value for name, value in world.kept.items() if name in lasting}
    world.settle()
    wait(Promise.LIVE, "all validators vote", lambda: not any(node.is_silent() for node in world.net.nodes))
    judge_members(world)
    complete_layout(world)
    judge_keys(world)


@step(1.2, lambda world: True)
def restore_as_testnet(world: World) -> None:
    restore(world, to_hosts=False)


@step(0.5, lambda world: True)
def restore_on_hosts(world: World) -> None:
    restore(world, to_hosts=True)
