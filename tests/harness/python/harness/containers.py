"""The network of a container on a host of hosts.py, as Docker sets it up: a bridge, NAT and published ports.

Every container has the address 172.17.0.2, and shares the files and processes of its host. This needs nftables.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from harness.hosts import Host
from harness.program import Program

BRIDGE = """
ip netns add container
ip link add docker0 type veth peer name eth0 netns container
ip address add 172.17.0.1/16 dev docker0
ip link set docker0 up
ip -netns container address add 172.17.0.2/16 dev eth0
ip -netns container link set eth0 up
ip -netns container link set lo up
ip -netns container route add default via 172.17.0.1
echo 1 >/proc/sys/net/ipv4/ip_forward
"""
NAT = """
add table ip nat
add chain ip nat published { type nat hook prerouting priority -100; }
add chain ip nat outgoing { type nat hook postrouting priority 100; }
add rule ip nat outgoing ip saddr 172.17.0.2 masquerade
"""


def container(host: Host, binary: Path, ports: Sequence[str]) -> Program:
    """A `tintype` in the host's one container. `ports` are written as in a compose file."""
    host.run(["sh", "-ec", BRIDGE])
    rules = [NAT]
    for entry in ports:
        *bound, outside, inside = entry.split(":")
        address = bound[0] if bound else host.address
        rules.append(f"add rule ip nat published ip daddr {address} tcp dport {outside} dnat to 172.17.0.2:{inside}\n")
    host.run(["nft", "--file", "-"], stdin="".join(rules))
    enter = ["nsenter", "--net=/run/netns/container"]
    return replace(host.program(binary), enter=lambda words: host.command([*enter, *words]))
