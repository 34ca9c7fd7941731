"""Profiles four validators with `perf`, and sums up the time of each part."""

import shutil
import subprocess
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from chains import Chain, testnet
from harness.program import TARGET
from results import Result, markdown, number
from settings import Settings

# A stack counts for the first part of which a frame has one of the words.
PARTS = {
    "checking signatures": ("ed25519", "curve25519", "verify_sources", "verify_with"),
    "the state: execution, tree, hashing": ("ledger::state",),
    "snapshots": ("snapshot::", "zstd", "ZSTD"),
    "index": ("sled", "store::index"),
    "encryption between peers": ("chacha20", "poly1305", "snow::", "libp2p_noise"),
    "gossip and other networking": ("libp2p", "gossipsub", "yamux", "p2p::"),
    "consensus, mempool, blocks": ("node::replica", "malachite", "node::runtime"),
    "HTTP": ("hyper", "axum", "node::api", "serde_json"),
    "kernel": ("entry_SYSCALL", "do_syscall", "asm_"),
    "the rest": ("",),
}
# A stack counts for each of these of which a frame has one of the words, whatever its part is.
ACROSS_PARTS = {
    "in all parts: decompressing points": ("decompress::step", "EdwardsY::decompress", "sqrt_ratio_i"),
    "in all parts: the kernel": PARTS["kernel"],
}


def folded(script: str) -> Counter[str]:
    """Counts the stacks in the output of `perf script`, each as `thread;outermost;...;innermost`."""
    stacks: Counter[str] = Counter()
    for sample in filter(str.strip, script.split("\n\n")):
        thread, *frames = sample.strip().splitlines()
        names = (frame.split(maxsplit=1)[-1].replace(";", ",") for frame in reversed(frames))
        stacks[";".join([thread.strip(), *names])] += 1
    return stacks


def shares(stacks: Counter[str]) -> dict[str, float]:
    found = dict.fromkeys(PARTS, 0.0)
    for stack, samples in stacks.items():
        part = next(part for part, words in PARTS.items() if any(word in stack for word in words))
        found[part] += samples / stacks.total()
    return found


def shares_across(stacks: Counter[str]) -> dict[str, float]:
    return {
        work: sum(samples for stack, samples in stacks.items() if any(word in stack for word in words)) / stacks.total()
        for work, words in ACROSS_PARTS.items()
    }


def stacks_during(chain: Chain, command: Sequence[str], hertz: int) -> Counter[str]:
    assert shutil.which("perf"), "this needs `perf`: `apt-get install linux-perf`"
    data, nodes = chain.host.folder / "perf.data", ",".join(map(str, chain.pids()))
    record = ["perf", "record", "-q", "-F", str(hertz), "--call-graph", "dwarf,16384", "-p", nodes, "-o", str(data)]
    subprocess.run([*record, "--", *command], stdout=subprocess.DEVNULL, check=True)
    script = ["perf", "script", "--no-inline", "-F", "comm,ip,sym", "-i", str(data)]
    stacks = folded(subprocess.run(script, capture_output=True, text=True, check=True).stdout)
    assert stacks, "perf took no samples"
    return stacks


@contextmanager
def sending(chain: Chain, options: str) -> Iterator[None]:
    """Runs `bench`, and begins when it has funded its accounts and signed its transfers."""
    command = chain.host.command([chain.program, "bench", *options.split()])
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as bench:
        assert bench.stderr and any(line.startswith("sending") for line in bench.stderr), "`bench` sent nothing"
        yield
        rest = bench.stderr.read()
    assert bench.returncode == 0, f"`bench {options}` failed: {rest}"


def flame(settings: Settings) -> Result:
    """where four validators spend their time on random transfers among 20,000 accounts; needs perf"""
    options = f"--seconds {settings.seconds} --random --accounts {max(settings.sizes or [20_000])}"
    with testnet(settings.program) as chain, sending(chain, options):
        stacks = stacks_during(chain, ["sleep", str(settings.seconds)], 199)
    parts = shares(stacks) | shares_across(stacks)
    table = markdown(["part", "share, %"], ([part, number(100 * share)] for part, share in parts.items()))
    (TARGET / "flame.folded").write_text("".join(f"{stack} {samples}\n" for stack, samples in stacks.items()))
    drawing = "`inferno-flamegraph target/flame.folded` draws the stacks."
    return Result([parts], f"{table}\n\n{drawing}", f"--seconds {settings.seconds}")
