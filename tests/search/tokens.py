"""Steps in which operators add and remove tokens, and apps use them."""

from http import HTTPStatus
from urllib.error import HTTPError
from urllib.request import Request

from harness.program import HTTP
from nodes import APP_TOKEN_NAME, PROBE_SECONDS, Node, succeed
from promises import Promise, expect
from world import World, step

# Each includes those before it.
SCOPES = ("read", "send", "admin")
READS = ("v1/status", "v1/accounts", "v1/genesis", "v1/members", "v1/peers", "v1/snapshots", "metrics")
REFUSALS = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)


def status_of(node: Node, path: str, token: str | None, body: bytes | None) -> int:
    headers = {"Content-Type": "application/json"}
    headers |= {"Authorization": f"Bearer {token}"} if token else {}
    request = Request(f"{node.url}/{path}", body, headers)
    try:
        response = HTTP.open(request, timeout=PROBE_SECONDS)
    except HTTPError as error:
        response = error
    with response:
        return int(response.status)


def judge_token(world: World, node: Node, name: str | None) -> None:
    scope, is_private = node.tokens.get(name or ""), world.chain.state.access.is_private
    paths = (world.random.choice(READS), "v1/transactions", "v1/snapshots")
    for needed, path, body in zip(SCOPES, paths, (None, b"[]", b"{}"), strict=True):
        is_allowed = bool(scope and SCOPES.index(scope) >= SCOPES.index(needed)) or not is_private and needed != "admin"
        # A snapshot needs a block.
        if needed != "admin" or not is_allowed or world.is_calm():
            status = status_of(node, path, world.tokens.get(name or ""), body)
            truth = None if is_allowed else HTTPStatus.FORBIDDEN if scope else HTTPStatus.UNAUTHORIZED
            why = f"{node.name} answers {status} to /{path}, which needs {needed}, with {name} of the scope {scope}"
            expect((status if status in REFUSALS else None) == truth, Promise.TOKEN, why)


def followers(world: World) -> list[Node]:
    """The nodes that know whether the chain is private."""
    return [node for node in world.running() if node.ready_height() >= world.chain.height]


@step(2, lambda world: True)
def change_tokens(world: World) -> None:
    """Changes those of one node or of the whole testnet, whether they run or not."""
    random, net = world.random, world.net
    node = random.choice(net.nodes)
    is_for_all = node.is_in_testnet and random.random() < 0.5
    folder, nodes = (net.home, net.known_in(net.home)) if is_for_all else (node.folder, [node])
    if node.tokens and random.random() < 0.4:
        name = random.choice(sorted(node.tokens))
        world.note(f"token remove {name} in {folder.name}")
        succeed(world.program, "token", "remove", name, "--dir", folder)
        for one in nodes:
            one.tokens.pop(name, None)
    else:
        name, scope = world.new_folder("token").name, random.choice(SCOPES)
        world.note(f"token add {name} --scope {scope} in {folder.name}")
        world.tokens[name] = succeed(world.program, "token", "add", name, "--scope", scope, "--dir", folder)["token"]
        for one in nodes:
            one.tokens[name] = scope
    if node in followers(world):
        judge_token(world, node, name)


@step(2, lambda world: world.running())
def use_tokens(world: World) -> None:
    """Tries no token, and some that a node knows, has forgotten, or has never had."""
    random = world.random
    for node in followers(world):
        world.note(f"apps ask {node.name}, which has the tokens {node.tokens}")
        listed = succeed(world.program, "token", "list", "--dir", node.folder)["tokens"]
        listed = [one for one in listed if one["name"] not in (APP_TOKEN_NAME, "explorer-link")]
        expect({one["name"]: one["scope"] for one in listed} == node.tokens, Promise.TOKEN, f"it lists {listed}")
        for name in (None, *random.sample(sorted(world.tokens), min(2, len(world.tokens)))):
            judge_token(world, node, name)
