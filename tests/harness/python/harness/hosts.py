"""Separate hosts on one machine: namespaces of Linux, joined by a bridge that leads nowhere else.

It starts no nodes. `Host.program` gives the harness of program.py for that.

    with network(["paris", "rome"]) as (paris, rome):
        rome.spawn(["python3", "-m", "http.server", "80"])
        eventually("rome answers", lambda: paris.get("http://rome/")[0] == 200)
        rome.kill()

A host has its own addresses, processes, mounts, /run and /etc/hosts. All other files are those of
the machine, unless `own_system` is set. The namespaces have no names, and each lives only as long
as a pipe from this process. So nothing stays behind, even if the test is killed.

Links are unlimited until a test limits them, as with `paris.uplink.limit(10)`. `second_site` puts
some hosts behind a shared link, and `behind_router` behind a router. With `client_links`, each host
has a second cable to a second bridge, so that the requests of clients neither wait on a limited
link nor count as its traffic.

Without root, the hosts are in a user namespace. Then there is only one user, and no `own_system`.
"""

import json
import os
import shlex
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from harness.program import TIMEOUT_SECONDS, Program, eventually, logs_on_failure

Words = Sequence[str | Path]

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
ENV = {"PATH": PATH, "LANG": "C.UTF-8"}
HOSTS_MAX = 250
SYSTEM_FOLDERS = ("etc", "usr", "var")
IS_ROOT = os.geteuid() == 0
NEW_USER = [] if IS_ROOT else ["--user", "--map-root-user"]
SAME_USER = [] if IS_ROOT else ["--user", "--preserve-credentials"]
SERVE_BUCKET = """
import contextlib, json, pathlib, sys
from harness import bucket, program
served = program.Program(pathlib.Path(), pathlib.Path(sys.argv[1]), {}, contextlib.ExitStack())
bucket.serve(served)
print(json.dumps(served.env), flush=True)
"""


def checked(words: Words, stdin: str = "") -> str:
    done = subprocess.run(words, env=ENV, input=stdin, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    assert done.returncode == 0, f"{shlex.join(map(str, words))}: {done.returncode} {done.stdout}{done.stderr}"
    return done.stdout


def curl(token: str | None, ca_file: Path | None) -> list[str]:
    header = ["--header", f"Authorization: Bearer {token}"] if token else []
    trust = ["--cacert", str(ca_file)] if ca_file else []
    return ["curl", "--disable", "--silent", "--show-error", "--globoff", "--max-time", "30", *header, *trust]


def child_of(pid: int) -> int:
    children = Path(f"/proc/{pid}/task/{pid}/children")
    return int(eventually(f"process {pid} has a child", lambda: children.read_text().split())[0])


def hold(unshare: Words, script: str) -> subprocess.Popen[str]:
    """Runs a script in new namespaces, and keeps them until `release`."""
    # Ignoring SIGCHLD lets the first process of a host reap the orphans.
    words = [*unshare, "sh", "-ec", f"{script}\necho ready\nexec env --ignore-signal=CHLD cat"]
    process = subprocess.Popen(words, env=ENV, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert process.stdout
    if process.stdout.readline() != "ready\n":
        release(process)
        raise AssertionError("cannot make namespaces: this needs root, or user namespaces")
    return process


def release(holder: subprocess.Popen[str]) -> None:
    holder.communicate(timeout=TIMEOUT_SECONDS)


@dataclass(frozen=True)
class Link:
    """One direction of a cable: the queue of the device that sends into it."""

    # The command line that enters the device's namespace.
    _enter: list[str]
    _device: str

    def limit(self, mbit_per_second: float | None, buffer_ms: int = 50) -> None:
        """Sets the rate, and drops packets that would wait over `buffer_ms`. `None` only counts bytes."""
        queue = f"tbf rate {mbit_per_second}mbit burst 32k latency {buffer_ms}ms" if mbit_per_second else "pfifo"
        checked([*self._enter, "tc", "qdisc", "replace", "dev", self._device, "root", *queue.split()])

    def cut(self) -> None:
        """Drops all packets until the next `limit`."""
        checked([*self._enter, "tc", "qdisc", "replace", "dev", self._device, "root", "bfifo", "limit", "0"])

    def sent_bytes(self) -> int:
        """The bytes that have passed since the first `limit`, with the headers of all packets."""
        # The device's own counter sees up to 64 KB of TCP segments as one packet with one header.
        return int(self._queue()["bytes"])

    def dropped_packets(self) -> int:
        return int(self._queue()["drops"])

    def _queue(self) -> Any:
        show = ["tc", "-json", "-statistics", "qdisc", "show", "dev", self._device]
        [queue] = json.loads(checked([*self._enter, *show]))
        assert queue["kind"] != "noqueue", f"{self._device} counts no bytes: call `limit` first"
        return queue


@dataclass
class Host:
    """Commands run in `folder`, as root of the host, with only `ENV` and the given variables."""

    name: str
    number: int
    folder: Path
    own_system: bool
    has_client_link: bool
    _switch: list[str]
    # The certificates that `get` and `statuses` trust.
    ca_file: Path | None = None
    _holder: subprocess.Popen[str] | None = None
    _first_process: int = 0
    _cleanup: ExitStack = field(default_factory=ExitStack)

    @property
    def address(self) -> str:
        return f"192.0.2.{self.number}"

    @property
    def address6(self) -> str:
        return f"2001:db8::{self.number}"

    @property
    def client_address(self) -> str:
        assert self.has_client_link, "the network has no `client_links`"
        return f"198.51.100.{self.number}"

    @property
    def uplink(self) -> Link:
        """What this host sends from `address`."""
        return Link(self.command([]), "eth0")

    @property
    def downlink(self) -> Link:
        """What this host receives at `address`."""
        return Link(self._switch, f"host{self.number}")

    def use_congestion_control(self, name: str) -> None:
        """Chooses TCP's algorithm for `address`. A host otherwise inherits that of the machine."""
        self.run(["ip", "route", "change", "192.0.2.0/24", "dev", "eth0", "congctl", name])

    def block(self, others: Iterable[Host]) -> None:
        """Like a firewall, lets no connection be made between `address` and these hosts, in either direction."""
        self.run(["ip", "-batch", "-"], stdin="".join(f"route add prohibit {other.address}\n" for other in others))

    def boot(self) -> None:
        """Starts a host that is off, at the first site. It has its files and addresses, and no process or limit."""
        assert self._holder is None, f"{self.name} is running"
        script = [f"cd {shlex.quote(str(self.folder))}", "mount -t tmpfs -o mode=755 run /run"]
        for top in SYSTEM_FOLDERS if self.own_system else ():
            layers = f"lowerdir=/{top},upperdir=.system/{top},workdir=.system/{top}-work"
            script += [f"mkdir -p .system/{top} .system/{top}-work", f"mount -t overlay -o {layers} overlay /{top}"]
        script += [
            "mount --bind ../hosts /etc/hosts",
            # A link into /run leads nowhere here, which also means the host's own loopback.
            "[ ! -e /etc/resolv.conf ] || mount --bind ../resolv.conf /etc/resolv.conf",
            f"hostname {shlex.quote(self.name)}",
        ]
        unshare = ["unshare", "--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"]
        self._holder = hold([*self._switch, *unshare], "\n".join(script))
        self._first_process = child_of(self._holder.pid)
        # The same hardware address after each boot keeps the ARP caches of the others valid.
        cable = f"""link add host{self.number} type veth peer name eth0 address 02:00:00:00:00:{self.number:02x} \
                netns {self._first_process}
            link set host{self.number} master bridge0 up"""
        checked([*self._switch, "ip", "-batch", "-"], cable)
        addresses = f"""address add {self.address}/24 dev eth0
            address add {self.address6}/64 dev eth0 nodad
            link set eth0 up
            link set lo up"""
        checked(self.command(["ip", "-batch", "-"]), addresses)
        if self.has_client_link:
            self._connect_clients()

    def _connect_clients(self) -> None:
        cable = f"""link add client{self.number} type veth peer name eth1 address 02:00:00:00:01:{self.number:02x} \
                netns {self._first_process}
            link set client{self.number} master clients up"""
        checked([*self._switch, "ip", "-batch", "-"], cable)
        self.run(["ip", "-batch", "-"], stdin=f"address add {self.client_address}/24 dev eth1\nlink set eth1 up")

    def kill(self) -> None:
        """Cuts the cable, and then kills all processes: peers get no word of it. The files stay."""
        if self._holder is None:
            return
        try:
            checked([*self._switch, "ip", "link", "delete", f"host{self.number}"])
            if self.has_client_link:
                checked([*self._switch, "ip", "link", "delete", f"client{self.number}"])
        finally:
            release(self._holder)
            self._holder = None
            self._cleanup.close()

    def command(self, words: Words, env: Mapping[str, str] | None = None) -> list[str]:
        """The command line of the machine that runs `words` on this host."""
        assert self._holder, f"{self.name} is off"
        enter = ["nsenter", f"--target={self._first_process}", *SAME_USER, "--net", "--mount", "--uts", "--pid"]
        variables = [f"{name}={value}" for name, value in (env or {}).items()]
        return [*enter, "env", f"--chdir={self.folder}", *variables, *map(str, words)]

    def run(self, words: Words, env: Mapping[str, str] | None = None, stdin: str = "") -> str:
        """Returns the output of a command that must succeed."""
        return checked(self.command(words, env), stdin)

    def attempt(self, words: Words, env: Mapping[str, str] | None = None) -> subprocess.CompletedProcess[str]:
        line = self.command(words, env)
        return subprocess.run(line, env=ENV, input="", capture_output=True, text=True, timeout=TIMEOUT_SECONDS)

    def spawn(self, words: Words, env: Mapping[str, str] | None = None, log: str = "host") -> subprocess.Popen[str]:
        """Starts a command that ends with the host at the latest. It writes to `folder/LOG.log`."""
        with (self.folder / f"{log}.log").open("a") as output:
            process = subprocess.Popen(
                self.command(words, env), env=ENV, stdin=subprocess.DEVNULL, stdout=output, stderr=output, text=True
            )
        self._cleanup.callback(release, process)
        return process

    def stop(self, process: subprocess.Popen[str], how: signal.Signals = signal.SIGTERM) -> int:
        """Signals a command of `spawn`, and returns its exit code."""
        if process.poll() is None:
            # nsenter passes no signals on.
            with suppress(ProcessLookupError):
                os.kill(child_of(process.pid), how)
        return process.wait(TIMEOUT_SECONDS)

    def program(self, binary: Path, timeout_seconds: float = TIMEOUT_SECONDS) -> Program:
        """A `tintype` on this host. What it starts ends with the host."""
        return Program(binary, self.folder, ENV, self._cleanup, self.command, timeout_seconds)

    def get(self, url: str, token: str | None = None) -> tuple[int, str]:
        """The status and the body of the answer to a request from this host."""
        body, _, status = self.run([*curl(token, self.ca_file), "--write-out", "\n%{http_code}", url]).rpartition("\n")
        return int(status), body

    def statuses(self, urls: Sequence[str], token: str | None = None) -> dict[str, int]:
        """The status of the answer to each URL. One process asks for all."""
        requests = (word for url in urls for word in ("--output", "/dev/null", url))
        codes = self.run([*curl(token, self.ca_file), "--write-out", "%{http_code}\n", *requests]).split()
        return dict(zip(urls, map(int, codes), strict=True))

    def path(self, inside: str | Path) -> Path:
        """Where this process finds a file of the running host. Absolute links lead out of it."""
        return Path(f"/proc/{self._first_process}/root{self.folder / inside}")

    def serve_bucket(self, folder: Path) -> dict[str, str]:
        """Serves the folders in `folder` as S3 buckets on this host's loopback. Returns the variables."""
        words = self.command([sys.executable, "-B", "-c", SERVE_BUCKET, folder])
        process = subprocess.Popen(words, env=ENV, stdout=subprocess.PIPE, text=True)
        self._cleanup.callback(release, process)
        assert process.stdout
        return dict(json.loads(process.stdout.readline()))


def second_site(hosts: Sequence[Host]) -> tuple[Link, Link]:
    """Moves running hosts to a bridge of their own. Returns the links to that site and from it."""
    switch = hosts[0]._switch
    lines = [
        "link add bridge1 up type bridge",
        "link add to-site type veth peer name from-site",
        "link set to-site master bridge0 up",
        "link set from-site master bridge1 up",
        *(f"link set host{host.number} master bridge1" for host in hosts),
    ]
    checked([*switch, "ip", "-batch", "-"], "\n".join(lines))
    return Link(switch, "to-site"), Link(switch, "from-site")


def behind_router(hosts: Sequence[Host]) -> Link:
    """Moves running hosts behind a router, before they have sent anything. Returns its uplink. Only IPv4 passes.

    A packet in the queue of a host or a bridge still counts against its socket, so Linux holds the
    sender back before that queue fills (TCP Small Queues). Only a routed packet fills a buffer.
    """
    switch = hosts[0]._switch
    lines = [
        "link add inside up type bridge",
        "address add 192.0.2.254/24 dev bridge0",
        "address add 192.0.2.253/32 dev inside",
        *(f"link set host{host.number} master inside" for host in hosts),
        *(f"route add {host.address} dev inside" for host in hosts),
    ]
    checked([*switch, "ip", "-batch", "-"], "\n".join(lines))
    # With proxy ARP, all hosts keep their addresses and routes.
    for setting in ("ip_forward", "conf/all/proxy_arp"):
        checked([*switch, "tee", f"/proc/sys/net/ipv4/{setting}"], "1")
    return Link(switch, "bridge0")


@contextmanager
def network(
    names: Sequence[str],
    aliases: Mapping[str, Sequence[str]] | None = None,
    own_system: bool = False,
    client_links: bool = False,
) -> Iterator[list[Host]]:
    """Boots a host for each name. All know each other by these names, and by their `aliases`.

    With `own_system`, what a host writes to /etc, /usr and /var goes to an overlay in its folder.
    """
    assert len(names) <= HOSTS_MAX, f"at most {HOSTS_MAX} hosts"
    assert IS_ROOT or not own_system, "hosts with a system of their own need root"
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="tintype-hosts-")))
        # Services run as other users.
        folder.chmod(0o755)
        bridges = "ip link add bridge0 up type bridge\nip link add clients up type bridge"
        holder = hold(["unshare", *NEW_USER, "--net"], bridges)
        cleanup.callback(release, holder)
        switch = ["nsenter", f"--target={holder.pid}", *SAME_USER, "--net"]
        hosts = [
            Host(name, number, folder / name, own_system, client_links, switch) for number, name in enumerate(names, 1)
        ]
        lines = [" ".join([host.address, host.name, *(aliases or {}).get(host.name, ())]) for host in hosts]
        (folder / "hosts").write_text("\n".join(["127.0.0.1 localhost", *lines, ""]))
        (folder / "resolv.conf").write_text("nameserver 127.0.0.1\n")
        for host in hosts:
            host.folder.mkdir()
            cleanup.callback(host.kill)
            host.boot()
        with logs_on_failure(folder, "*/*.log"):
            yield hosts
