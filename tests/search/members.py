"""Steps that close and open the chain, and in which a guest node tries to follow it."""

from nodes import Node, succeed, wait
from operating import outside_node
from promises import Promise, expect
from sending import admit, can_govern, govern
from world import World, step


def can_change_network(world: World) -> bool:
    return can_govern(world) and world.chain.state.protocol >= 10


def judge_members(world: World) -> None:
    """On a calm network, each node has the model's list. On a private one it has no other peers."""
    state = world.chain.state
    truth = (state.access.is_private, state.access.members)
    for node in world.net.nodes:
        answer = succeed(world.program, "query", "members", "--node", node.url, "--dir", world.net.desk)
        said = (answer["private"], frozenset(answer["members"]))
        expect(said == truth and answer["verified"], Promise.CLOSED, f"{node.name} has {answer}, and not {truth}")
    if state.access.is_private:
        wait(Promise.CLOSED, "all peers are validators or members", lambda: all(map(state.is_peer, peers(world))))


def peers(world: World) -> set[str]:
    nodes = succeed(world.program, "status", "--peers", "--dir", world.net.desk)["nodes"]
    return {peer["public_key"] for node in nodes for peer in node["peers"]}


def switch(world: World) -> None:
    closes, is_storage_free = not world.chain.state.access.is_private, not world.chain.state.approved.entry_deposit
    for node in world.net.nodes if closes else ():
        if not world.chain.state.is_peer(node.key.public_key):
            admit(world, node)
    govern(world, "network", *(["private"] if closes else ["open", *["--force"] * is_storage_free]))
    expect(world.chain.state.access.is_private == closes, Promise.ONCE, "the network is as before")


@step(1.5, can_change_network)
def switch_network(world: World) -> None:
    """A private chain mostly stays so, because the other steps meet more on it."""
    world.settle()
    if not world.chain.state.access.is_private or world.random.random() < 0.4:
        switch(world)
    judge_members(world)


def judge_guest(world: World, guest: Node, may_be_connected: bool = False) -> None:
    """It follows the chain if the model lets it. Otherwise it gets no further block, and says why."""
    state, key = world.chain.state, guest.key
    if not state.access.is_private or state.is_peer(key.public_key):
        world.note(f"  {guest.name} may follow")
        wait(Promise.LIVE, f"{guest.name} follows the chain", lambda: guest.ready_height() >= state.height)
        return
    world.note(f"  {guest.name} must stay out")

    def says_why() -> bool:
        problems = (guest.get("status") or {}).get("problems", ())
        return any(f"tx member add {key.public_key_bech32}" in problem for problem in problems)

    wait(Promise.CLOSED, f"{guest.name} says that it is refused", says_why)
    # Its connections end a moment after the block that shuts it out, and blocks can pass until then.
    cut_off_at = guest.get("status")["height"] + 1 if may_be_connected else 0
    world.settle()
    world.settle()
    states, height = world.chain.states, guest.get("status")["height"]
    allowed = (one.height + 1 for one in states if not one.access.is_private or one.is_peer(key.public_key))
    last_allowed = max(world.first_block - 1, cut_off_at, *allowed)
    expect(height <= last_allowed, Promise.CLOSED, f"{guest.name} has block {height}")


@step(2, can_change_network)
def visit(world: World) -> None:
    """A new node with the guest's key comes. Its right to stay may change before it leaves."""
    world.settle()
    folder = outside_node(world, world.new_folder("guest")).folder
    (folder / "key").write_text(world.guest_seed)
    guest, access = Node(folder, False), world.chain.state.access
    world.note(f"{guest.name} visits")
    world.net.start(guest)
    judge_guest(world, guest)
    is_member = guest.key.public_key in access.members
    if access.is_private and not is_member:
        expect(not any(folder.glob("snapshots/*/*")), Promise.CLOSED, f"{guest.name} has a snapshot")
        expect(guest.get("status")["height"] < world.first_block, Promise.CLOSED, f"{guest.name} has blocks")
    if world.random.random() < 0.7:
        if not access.is_private and world.random.random() < 0.6:
            switch(world)
        else:
            govern(world, "member", "remove" if is_member else "add", guest.key.public_key_bech32)
        expect(world.chain.state.access != access, Promise.ONCE, "the members are as before")
        judge_guest(world, guest, may_be_connected=True)
    judge_members(world)
    world.net.end(guest, "kill")
