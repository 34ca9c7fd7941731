"""Builds the parts of a layout that no single command creates: lines of followers, and sentries on hosts."""

from collections.abc import Sequence

from nodes import SENTRY_SUFFIX, Layout, Node, Role, addresses, succeed, testnet_node
from operating import heal_all, outside_node
from sending import admit
from world import World


def new_follower(world: World, stem: str, only_peers: Sequence[Node] = ()) -> Node:
    """A node that may follow the chain, and is not started yet."""
    node = outside_node(world, world.new_folder(stem), only_peers)
    if world.chain.state.access.is_private:
        admit(world, node)
    return node


def complete_layout(world: World) -> None:
    """Gives a new, restored or rolled back chain the nodes that its users talk to."""
    net = world.net
    if net.outermost():
        return
    heal_all(world)
    if net.layout is Layout.LINE:
        for role in [Role.RELAY] * world.random.choice((1, 2)) + [Role.OUTER]:
            node = new_follower(world, role.value, net.gateways())
            node.role = role
            net.add(node)
    elif net.is_testnet:
        name = world.new_folder("api").name
        succeed(world.program, "testnet", "add", name, "--timeout", 100, "--dir", net.home)
        net.add(testnet_node(net.home / name, net.layout))
    else:
        net.add(new_follower(world, "api"))
    world.note(f"the nodes are {', '.join(node.name for node in net.nodes)}")
    world.settle()


def create_sentries(world: World, validators: list[Node], sentries: list[tuple[int, bytes]]) -> list[Node]:
    """Follows the runbook for validators on separate hosts. `sentries` has the port and the secret key of each."""
    nodes = []
    for validator, (port, secret) in zip(validators, sentries, strict=True):
        folder, key = validator.folder.with_name(validator.name + SENTRY_SUFFIX), world.new_folder("key")
        key.touch(0o600)
        key.write_bytes(secret)
        options = ["--no-discovery", *addresses(port, [validator.port, *(one for one, _ in sentries)])]
        genesis = validator.folder / "genesis.json"
        succeed(world.program, "init", "--genesis", genesis, "--key", key, *options, "--dir", folder)
        nodes.append(Node(folder, False, Role.RELAY))
    return nodes
