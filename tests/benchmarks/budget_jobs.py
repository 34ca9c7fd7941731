"""Measures the memory of each job on a state that is larger than its budget."""

import os
import shlex
import subprocess
import time

from budget import await_key_order, option
from chains import NEVER, Chain, testnet
from harness.hosts import ENV
from harness.program import eventually
from meter import peak_and_resident_bytes, processes_in, thread_seconds
from results import Figures, Result
from settings import Settings
from states import by_size
from writes import puts, send, signed

# They change nearly every chunk of a snapshot.
CHANGES = 32_000


def peak_of_command(chain: Chain, line: str) -> float:
    """In MB. The command must succeed."""
    words = chain.host.command([chain.program, *shlex.split(line)])
    process = subprocess.Popen(words, env=ENV, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    assert process.returncode == 0, f"`{line}` has failed"
    # The child began as a copy of this process, so it shows at least as much memory.
    return usage.ru_maxrss * 1024 / 1e6


def peak_of_node(chain: Chain, testnet_name: str) -> float:
    """In MB, for the last node of a testnet, once it has loaded its state."""
    pid = processes_in(chain.host.folder / testnet_name, "node")[-1]
    while "state-loader" in thread_seconds(pid):
        time.sleep(1)
    return peak_and_resident_bytes(pid)[0] / 1e6


def await_list(chain: Chain, node: str) -> None:
    eventually("the node has sorted its keys", lambda: chain(f"query space generated --limit 10 {node}"))


def peak_of_backup(chain: Chain, budget: str) -> float:
    backup = chain.host.program(chain.program).spawn(f"backup {chain.host.folder / 'backup'} {budget}")
    assert any('"snapshot"' in line for line in backup.stdout or ()), "the backup has stored no snapshot"
    [pid] = processes_in(chain.host.folder, "--json")
    peak = peak_and_resident_bytes(pid)[0] / 1e6
    chain.host.stop(backup)
    return peak


def budget_jobs(settings: Settings) -> Result:
    """the peak memory of each job, in MB, with a budget of a twentieth of the state"""

    def measure(entries: int) -> Figures:
        budget = option(entries)
        options = f"--validators 1 --entries {entries} --snapshot-interval {NEVER} {budget}"
        with testnet(settings.program, options) as chain:
            chain.await_snapshot()
            chain(f"snapshot export {chain('snapshot take')['height']} old {budget}")
            send(chain, signed(chain, (puts(64) for _ in range(CHANGES // 64)), 20))
            new = chain("snapshot take")["height"]
            await_key_order(chain.pids()[0])
            figures = {"`backup`": peak_of_backup(chain, budget)}
            for name, line in {
                "snapshot diff": f"old {new}",
                "query space": "generated --all --limit 10",
                "snapshot export": f"{new} archive",
                "backup verify": "backup",
                "verify ledger": "node0",
                "mirror": "ledger.sqlite --once",
                "mirror verify": "ledger.sqlite",
            }.items():
                figures[f"`{name}`"] = peak_of_command(chain, f"{name} {line} {budget}")
            figures["the node, from its genesis through all of these"] = peak_of_node(chain, "testnet")
            for name, line in {"restore": "restore backup", "fork": "testnet --detach --fork archive"}.items():
                command = peak_of_command(chain, f"{line} --dir {name} --validators 1 {budget}")
                await_list(chain, f"--dir {name}")
                figures[f"a {name}, or its node"] = max(command, peak_of_node(chain, name))
                chain(f"testnet down --dir {name}")
            chain(f"testnet add --space generated --timeout 3600 {budget}")
            await_list(chain, "--node node1")
            figures["a node that follows the space"] = peak_of_node(chain, "testnet")
            return figures

    return by_size(settings, measure, [1_000_000, 4_000_000])
