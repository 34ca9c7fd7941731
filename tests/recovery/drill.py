"""Destroys a network under load, recovers it in each way, and compares it with the drill's own record."""

import argparse
import hashlib
import shutil
import sys
import time
import traceback
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

from drill_check import Comparison, Source
from drill_journal import Journal
from drill_network import NODES, Network, addresses, new_key
from program import Program, binary, eventually, sandbox, stop


def from_folders(journal: Journal, nodes: Sequence[str]) -> Source:
    head = max(journal.heads[node] for node in nodes)
    # The votes in the write-ahead logs can certify a block that these block logs lack.
    return Source(" ".join(nodes), 1, head, max(journal.blocks) + 1, journal.accepted_by(nodes))


def disaster(network: Network, loses_quorum: bool) -> dict[str, Source]:
    """Runs the network to its end, and returns what is left of it."""
    random, journal, backup = network.random, network.journal, network.backup
    network.live()
    cut = network.picture_a_backlog()
    if loses_quorum:
        network.lose_quorum()
        # Otherwise the backup's blocks have mostly decided all that its newest picture lists.
        eventually(f"the backup has picture {cut}", lambda: backup.stored("snapshot")[-1]["height"] >= cut)
    known = network.height()
    exported = network.export(cut)
    network.destroy()
    head = max(journal.blocks)

    def pictured(export: Any, until: int, is_healthy: bool = False) -> set[str]:
        # A node can die before the witness has fetched its transactions. The export must say so.
        nodes = NODES if is_healthy or export["complete"] else [network.witness]
        return journal.pictured(export["height"], nodes, until)

    owed = pictured(exported, known, not loses_quorum)
    decided = [found.height for id, found in journal.certified.items() if id in owed and found.height <= known]
    snapshots, end = backup.stored("snapshot"), backup.stored("blocks")[-1]["to"]
    start, end = snapshots[0]["height"], max(end, snapshots[-1]["height"])
    # A slow machine can take a snapshot before the space exists.
    height = random.randint(min(end, max(start, next(iter(journal.certified.values())).height)), end)
    return {
        "archive": Source("archive", cut + 1, max([cut, *decided]), head, owed, known),
        "archive-drop": Source("archive --in-flight drop", cut + 1, cut, cut),
        "backup": Source("backup", start + 1, end, head, pictured(snapshots[-1], end)),
        "backup-to-height": Source(f"backup --to-height {height}", start + 1, height, height),
    }


def recover_testnet(network: Network, way: str, source: Source) -> Counter[str]:
    program, folder = network.program, f"from-{way}"
    options = f"--genesis genesis.json --validators 1 --base-port {program.reserve_ports()}"
    report = program(f"restore {source.arguments} {options} --dir {folder}")
    counts = Comparison(program, f"{folder}/node0", network.journal, source).run(report, network.operator)
    program(f"testnet down --dir {folder}")
    return counts


def recover_hosts(network: Network, random: Random, source: Source) -> Counter[str]:
    """Four members restore with one key each, old or new. Three of them start."""
    program, first_port = network.program, network.program.reserve_ports()
    keys = {f"host-{node}": random.choice((network.keys[node], new_key(random))) for node in NODES}
    members = [f"--validator {host}={key.public_key}" for host, key in keys.items()]
    reports = {}
    for index, (host, key) in enumerate(keys.items()):
        file = program.folder / f"{host}.key"
        file.touch(0o600)
        file.write_text(key.seed)
        random.shuffle(members)
        options = f"{' '.join(members)} --label drill --key {file.name} {addresses(first_port, index)}"
        reports[host] = program(f"restore {source.arguments} --genesis genesis.json {options} --dir {host}")
    assert len({report["chain_id"] for report in reports.values()}) == 1, "the members have different chain ids"
    hosts = random.sample(sorted(keys), 3)
    with ThreadPoolExecutor() as pool:
        processes = list(pool.map(program.start_node, hosts))
    counts = Comparison(program, hosts[0], network.journal, source).run(reports[hosts[0]], network.operator)
    for process in processes:
        stop(process)
    return counts


def digests(folder: Path) -> set[tuple[Path, bytes]]:
    paths = [folder / "archive", *(path for name in ("backup", *NODES) for path in (folder / name).rglob("*"))]
    return {(path, hashlib.sha256(path.read_bytes()).digest()) for path in paths if path.is_file()}


def describe(counts: Counter[str]) -> str:
    return ", ".join(f"{count} {kind}" for kind, count in counts.items())


def drill(program: Program, seed: int, lose_accepted: bool) -> Counter[str]:
    # Any two seeds in a row have both kinds of end.
    loses_quorum = seed % 2 == 1 or lose_accepted
    # Timing changes how many numbers the network draws, so the rest has its own.
    random = Random(f"recovery {seed}")
    network = Network(program, Random(seed), backup_every=1 if loses_quorum else random.choice((1, 25)))
    sources = disaster(network, loses_quorum)
    journal = network.journal
    print(" ", "; ".join([*network.story, f"destroyed at block {max(journal.blocks)}"]), flush=True)
    sources["all-folders"] = from_folders(journal, random.sample(NODES, len(NODES)))
    some = sources["some-folders"] = from_folders(journal, random.sample(NODES, random.randrange(1, len(NODES))))
    backup = sources["backup"]
    merged = replace(
        some,
        arguments=f"backup {some.arguments}",
        last_block_min=max(some.last_block_min, backup.last_block_min),
    )
    sources["hosts"] = random.choice((sources["archive"], backup, sources["all-folders"], merged))
    if lose_accepted:
        for node in NODES:
            (program.folder / node / "accepted").write_bytes(b"")
    before = digests(program.folder)
    total: Counter[str] = Counter()
    for way, source in sources.items():
        print(f"  {way} (restore {source.arguments}): ", end="", flush=True)
        counts = recover_hosts(network, random, source) if way == "hosts" else recover_testnet(network, way, source)
        print(describe(counts), flush=True)
        total += counts
    changed = {path for path, _ in before ^ digests(program.folder)}
    assert not changed, f"a restore changed its source: {changed}"
    program.assert_no_damage()
    return total


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=3, metavar="N", help="number of seeds (default: 3)")
    parser.add_argument("--first", type=int, default=1, metavar="S", help="first seed (default: 1)")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="copy the folders of failed seeds here")
    parser.add_argument("--lose-accepted", action="store_true", help="empty the files `accepted`: the drill must fail")
    options = parser.parse_args()
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    failed: list[int] = []
    total: Counter[str] = Counter()
    for seed in range(options.first, options.first + options.seeds):
        print(f"seed {seed}", flush=True)
        started = time.monotonic()
        with sandbox(binary()) as program:
            try:
                total += drill(program, seed, options.lose_accepted)
            except Exception:
                failed.append(seed)
                print("FAILED", traceback.format_exc(), sep="\n", flush=True)
                if options.keep:
                    program.stop_testnets()
                    shutil.copytree(program.folder, options.keep / f"{seed}-{program.folder.name}")
        print(f"  {time.monotonic() - started:.0f} s", flush=True)
    if failed:
        sys.exit(f"failed seeds: {failed}; repeat one with --seeds 1 --first {failed[0]} --keep DIR")
    print(f"all seeds passed: {describe(total)}")


if __name__ == "__main__":
    main()
