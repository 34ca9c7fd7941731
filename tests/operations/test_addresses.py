"""Nodes find each other after a move, behind NAT, beside Docker's bridges and with one IP version."""

import re
import shutil
import tomllib
import unittest
from collections.abc import Sequence
from typing import Any

import yaml
from harness.containers import container
from harness.hosts import Host, network
from harness.program import ROOT, Program, binary, eventually
from services import DEPLOY

NAMES = ("paris", "rome", "oslo", "bern")
PUBLISHED = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"]["node"]["ports"]
NO_IPV6 = "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6"
NO_IPV4 = "ip -4 address flush dev eth0"


class Site:
    """The node of a host. With `ports`, it runs in a container."""

    def __init__(self, host: Host, ports: Sequence[str] = ()) -> None:
        self.host = host
        self.program: Program = container(host, binary(), ports) if ports else host.program(binary())
        self.folder = host.folder / "node"

    def __call__(self, line: str, exit_code: int = 0) -> Any:
        return self.program(f"--dir node {line}", exit_code)

    def shell(self, script: str) -> None:
        self.host.run(["sh", "-ec", script])

    def init(self, options: str = "") -> None:
        self(f"init --name {self.host.name} --http 0.0.0.0:26001 {options}")

    def start(self) -> None:
        self.process = self.program.spawn("node --dir node", "node.log")
        eventually("it runs", lambda: self.process.poll() is not None or self.status()["height"] is not None)
        assert self.process.poll() is None, self.process.communicate()[0]

    def stop(self) -> None:
        self.host.stop(self.process)

    def status(self) -> Any:
        return self.program.run(f"status {self.settings()['name']} --dir node")[1]["nodes"][0]

    def settings(self) -> Any:
        return tomllib.loads((self.folder / "tintype.toml").read_text())

    def set(self, name: str, addresses: Sequence[str]) -> None:
        file = self.folder / "tintype.toml"
        others = re.sub(rf"(?ms)^{name} = \[.*?\]\n", "", file.read_text())
        file.write_text(others.replace("[p2p]\n", f"[p2p]\n{name} = {list(addresses)}\n"))

    def await_blocks(self) -> None:
        height = self.status()["height"]
        eventually(f"{self.host.name} gets blocks", lambda: self.status()["height"] > height + 1)

    def await_peers(self, count: int) -> None:
        eventually(f"{self.host.name} has {count} peers", lambda: self.status()["peers"] == count)

    def await_text(self, field: str, words: str) -> str:
        found = eventually(f"it says {words}", lambda: [text for text in self.status()[field] if words in text])
        return str(found[0])


def begin(validators: Sequence[Site], options: str = "--open") -> None:
    first = validators[0]
    first.program(f"genesis {' '.join(str(one.folder) for one in validators)} {options}")
    for one in validators:
        shutil.copy(first.host.folder / "genesis.json", one.folder)
        one.start()


def quoted(advice: str) -> list[str]:
    return re.findall(r'"(/ip[^"]+)"', advice)


class Addresses(unittest.TestCase):
    def hosts(self, count: int) -> list[Host]:
        return self.enterContext(network(NAMES[:count]))

    def pair(self) -> list[Site]:
        """Two validators of a private chain, of which paris has no configured peer, and a spare host."""
        paris, rome, _ = sites = [Site(host) for host in self.hosts(3)]
        paris.init()
        rome.init("--peer 192.0.2.1:26000")
        begin([paris, rome], "--private")
        paris.await_blocks()
        eventually("paris knows rome", lambda: "192.0.2.2" in (paris.folder / "nodes.json").read_text())
        return sites

    def test_the_first_node_moves_and_dials_the_validators(self) -> None:
        paris, rome, _ = self.pair()
        paris.stop()
        paris.shell(f"{NO_IPV4}; ip address add 192.0.2.77/24 dev eth0")
        paris.start()
        rome.await_blocks()

    def test_a_sole_validator_moves_and_dials_the_members(self) -> None:
        paris, rome = map(Site, self.hosts(2))
        # Each of the two addresses in the invitation leads to paris.
        paris.init("--listen 0.0.0.0:26000 --listen [::]:26000")
        begin([paris], "--private")
        paris.await_blocks()
        paris(f"tx member add {rome('init --name rome')['public_key_text']}")
        rome(f"join {paris('invite')['invitation']}")
        rome.start()
        rome.await_blocks()
        eventually("paris knows rome", lambda: "192.0.2.2" in (paris.folder / "nodes.json").read_text())
        paris.stop()
        paris.shell("ip address flush dev eth0; ip address add 192.0.2.77/24 dev eth0")
        paris.start()
        rome.await_blocks()

    def test_a_copy_dials_nobody_and_says_how_to_take_over(self) -> None:
        paris, rome, spare = self.pair()
        for original, cause in ((rome, "was emptied"), (paris, "may be a copy")):
            original.stop()
            shutil.rmtree(spare.folder, ignore_errors=True)
            shutil.copytree(original.folder, spare.folder)
            spare.set("peers", [])
            spare.start()
            advice = spare.await_text("problems", cause)
            self.assertEqual(spare.status()["peers"], 0)
            spare.stop()
            if original is rome:
                rome.start()
        spare.set("peers", quoted(advice))
        spare.start()
        rome.await_blocks()

    def test_a_clone_of_the_disk_notices_the_original(self) -> None:
        paris, rome, clone = self.pair()
        paris.stop()
        # The clone gets the very folder, as it would from a disk image.
        paris.folder.rename(clone.folder)
        shutil.copytree(clone.folder, paris.folder)
        paris.start()
        clone.start()
        clone.await_text("problems", "its key has answered at /ip4/192.0.2.1/")
        rome.await_blocks()
        for one in (clone, paris):
            one.stop()
        clone.start()
        clone.await_text("problems", "may be a copy")

    def test_a_node_without_an_open_port_follows_its_configured_peer(self) -> None:
        hosts = self.hosts(3)
        paris, rome, oslo = sites = [Site(hosts[0]), Site(hosts[1]), Site(hosts[2], ["127.0.0.1:26001:26001"])]
        for one in sites:
            one.init("--peer 192.0.2.1:26000,192.0.2.2:26000")
        begin(sites)
        oslo.await_peers(2)
        paris.stop()
        paris.shell(f"{NO_IPV4}; ip address add 192.0.2.77/24 dev eth0")
        paris.start()
        paris.await_peers(2)
        rome.await_blocks()

    def star(self, port: int) -> list[Site]:
        sites = [Site(host, [f"{port}:26000"]) for host in self.hosts(4)]
        for one in sites:
            one.init(f"--peer 192.0.2.1:{port}")
        begin(sites)
        return sites

    def check_mesh(self, sites: Sequence[Site]) -> None:
        hub, rome, *_ = sites
        for one in sites:
            one.await_peers(3)
        eventually("one may fail", lambda: (hub("status")["fault_tolerance"] or {}).get("spare_validators") == 1)
        self.assertEqual(hub.status()["notices"], [])
        hub.stop()
        rome.await_blocks()
        rome.stop()
        rome.start()
        rome.await_blocks()

    def test_validators_behind_published_ports_connect(self) -> None:
        self.check_mesh(self.star(26000))

    def test_a_star_reports_its_tolerance_until_the_validators_advertise(self) -> None:
        sites = self.star(30000)
        for one in sites:
            self.assertIn("one failure can stop the chain", one.await_text("notices", "--advertise"))
        eventually("none may fail", lambda: sites[1]("status")["fault_tolerance"]["spare_validators"] == 0)
        for one in sites[1:]:
            one.stop()
            one.set("advertise", [f"/ip4/{one.host.address}/tcp/30000"])
            one.start()
        self.check_mesh(sites)

    def test_the_ports_of_the_compose_file_let_verify_roots_pass(self) -> None:
        paris, rome = sites = [Site(host, PUBLISHED) for host in self.hosts(2)]
        for one, other in (sites, sites[::-1]):
            one.init(f"--advertise /dns4/{one.host.name}/tcp/26000 --peer /dns4/{other.host.name}/tcp/26000")
        begin(sites)
        paris.await_blocks()
        eventually("paris knows rome", lambda: "192.0.2.2:26001" in (paris.folder / "nodes.json").read_text())
        for one in sites:
            one("status --wait 60")
            eventually("the roots are checked", lambda one=one: one("verify roots")["agree"])
        rome.stop()
        eventually("rome is missed", lambda: paris("verify roots --no-strict", 5))

    def invitation(self, site: Site) -> str:
        site.init()
        begin([site])
        return str(eventually("it invites", lambda: site("invite"))["invitation"])

    def test_an_invitation_leaves_out_the_bridges_of_docker(self) -> None:
        paris, rome = map(Site, self.hosts(2))
        for number, name in enumerate(["docker0", *(f"br-{digit * 12}" for digit in "abc")], 17):
            paris.shell(f"ip link add {name} up type bridge; ip address add 172.{number}.0.1/16 dev {name}")
        paris.shell("ip link add storage up type bridge; ip address add 10.0.0.5/24 dev storage")
        paris.shell("ip route add default via 192.0.2.2")
        rome(f"join {self.invitation(paris)}")
        self.assertEqual(rome.settings()["p2p"]["peers"], ["/ip4/192.0.2.1/tcp/26000", "/ip4/10.0.0.5/tcp/26000"])

    def test_the_listen_of_the_manual_works_without_ipv6(self) -> None:
        [paris] = map(Site, self.hosts(1))
        paris.shell(NO_IPV6)
        paris.init()
        [line] = re.findall(r"(?m)^listen = .*", (ROOT / "docs/reference/nodes.md").read_text())
        paris.set("listen", quoted(line))
        begin([paris])
        paris.stop()
        paris("doctor")
        for address in ("::", paris.host.address6):
            paris.set("listen", [f"/ip6/{address}/tcp/26000"])
            self.assertIn("IPv6 is switched off", paris("node", 1)["error"]["message"])
            self.assertIn("IPv6 is switched off", str(paris("doctor", 1)))

    def test_hosts_with_only_ipv6_invite_and_join(self) -> None:
        paris, rome, oslo = map(Site, self.hosts(3))
        for one in (paris, rome):
            one.shell(NO_IPV4)
        line = self.invitation(paris)
        rome(f"join {line}")
        oslo.shell(NO_IPV6)
        self.assertIn("this host has only IPv4", str(oslo(f"join {line}", 5)["error"]))

    def test_peers_with_ipv6_addresses_connect_or_name_the_cause(self) -> None:
        paris, rome = sites = [Site(host) for host in self.hosts(2)]
        for one in sites:
            one.init(f"--peer [{paris.host.address6}]:26000,[{rome.host.address6}]:26000")
        begin(sites)
        paris.await_blocks()
        # As an earlier release has written the settings.
        listen = ["/ip4/0.0.0.0/tcp/26000"]
        for one in sites:
            one.stop()
            one.set("listen", listen)
            (one.folder / "nodes.json").unlink()
        for one in sites:
            one.start()
        advice = paris.await_text("problems", "listens only on IPv4")
        paris.stop()
        paris.set("listen", listen + quoted(advice))
        paris.start()
        paris.await_blocks()
