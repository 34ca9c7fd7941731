"""Steps in which a user repeats a payment that has no result, because its node lies or the chain is stalled."""

import shutil
from collections.abc import Callable
from contextlib import ExitStack

import lies
from harness.proxy import proxy
from liar import HONEST, Liar
from nodes import APP_TOKEN
from operating import heal_all
from orders import Order, Verdict
from promises import Promise, expect
from sending import a_payment, an_operation, can_send, somebody
from users import LIBRARIES, Library, User, user_of
from world import PATIENT_SECONDS, World, step

LIES = lies.WITH_A_PROOF | lies.ABOUT_A_SUCCESS | lies.ABOUT_A_FAILURE | lies.ABOUT_A_WITHHELD_ONE
HURRIED_SECONDS = 2


def send_until_told(world: World, user: User, sender: str, order: Order, *changes: Callable[[], object]) -> None:
    """Repeats an undecided call after each change. All calls are one order, which the chain may have only once."""
    request = {"key": str(world.key_files[sender]), "valid_for": None, "waits": True}
    first = world.request_for(order.draft)
    world.note(f"{sender} sends with {user.name} until it has a result: {order.draft.operations!s:.110}")
    [answer] = user.ask("send", **request, orders=[first], seconds=HURRIED_SECONDS)
    ids = set()
    for change in changes:
        if not (verdict := Verdict.read(answer)).is_open:
            break
        world.note(f"  {verdict.status} {verdict.code or ''}, so it repeats the call")
        ids.add(verdict.id)
        change()
        seconds = PATIENT_SECONDS if change is changes[-1] else HURRIED_SECONDS
        [answer] = user.ask("send", **request, orders=[first | {"again": False}], seconds=seconds)
    if answer.get("status") == "committed" and answer["id"] in ids:
        expect(answer.get("repeated"), Promise.REPEAT, f"{user.name} does not call its result repeated: {answer}")
    world.record(user, [order], [answer])


def new_user(world: World, urls: list[str], cleanup: ExitStack) -> User:
    folder = world.new_folder("desk")
    folder.mkdir()
    shutil.copy(world.net.genesis_file, folder)
    # `remote add` would refuse a node and its proxy as the same remote.
    world.program.write(f"{folder.name}/credentials.json", {url: {"token": APP_TOKEN} for url in urls})
    user = user_of(world.random.choice((*LIBRARIES, "commands")), world.net, folder, urls)
    if isinstance(user, Library):
        cleanup.callback(user.close)
    return user


@step(4, lambda world: world.is_calm())
def lying_node(world: World) -> None:
    """The user's first node lies until the call has timed out."""
    world.settle()
    random, sender = world.random, somebody(world)
    name, node = random.choice(sorted(LIES)), random.choice(world.entrances())
    liar, others = Liar(node.url, LIES[name]), random.sample(world.entrances(), random.randrange(2))
    order = world.orders.add(world.draft(sender, [an_operation(world, sender)]))
    world.note(f"a mock before {node.name} lies, with {len(others)} further nodes: {name}")
    with ExitStack() as cleanup:
        urls = [cleanup.enter_context(proxy(node.url, liar.answer)), *(other.url for other in others)]
        user = new_user(world, urls, cleanup)
        send_until_told(world, user, sender, order, lambda: setattr(liar, "lie", HONEST))
    if order.verdict.height:
        liar.release()


@step(4, lambda world: can_send(world) and not world.has_quorum())
def repeat_while_stalled(world: World) -> None:
    """The call times out twice, and its last repeat comes when the chain has resumed."""
    sender, user = somebody(world), world.user()
    order = world.orders.add(world.draft(sender, [a_payment(world, sender)]))
    send_until_told(world, user, sender, order, lambda: None, lambda: heal_all(world))
