"""One table of situations, for the command line and the three clients, and for sending, reading and following.

Each user knows four validators by their URLs, so no command can read the testnet's faults. The first one has the
trouble. Each task gets a user of its own, because what one task finds out about a node would help the others.
"""

import json
import shutil
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import SimpleNamespace

from forks import local_user_of
from harness.hosts import network
from harness.program import TIMEOUT_SECONDS, binary, eventually, request
from harness.proxy import proxy
from harness.scene import Scene
from users import LIBRARIES, order_for, user_of

from tintype import Client, Genesis, SecretKey, Sender, Transaction, Transfer

USERS = ("commands", *LIBRARIES)
# With `companion` as its peer, node0 still calls itself ready.
CUT_OFF = ("partition node0,companion", "heal")
# The commands of `tintype testnet` that begin and end each situation.
FIRST_NODE = {
    "is dead": ("kill node0", "start node0"),
    "hangs": ("pause node0", "resume node0"),
    "has lost all peers": ("partition node0", "heal"),
    "is cut off with one peer": CUT_OFF,
    "can receive but not send": ("partition node0 --one-way", "heal"),
    "lags": ("link node0 --delay 1s", "heal"),
    "has diverged": ("diverge node0", "restart node0"),
}
STALLED = ("partition node0,node1 node2,node3", "heal")
PATIENT_SECONDS = TIMEOUT_SECONDS - 20
# Long enough for each user to compare the nodes several times.
QUIET_SECONDS = 14


def new_address():
    return SecretKey.create().address


def pay(user, key_file, to, count=1, seconds=PATIENT_SECONDS):
    order = order_for(Transaction.sign(SecretKey.load(key_file), "00" * 32, 0, 1, [Transfer(to, 1)]))
    orders = [order | {"new_address": True}] * count
    return user.ask("send", key=str(key_file), orders=orders, seconds=seconds, valid_for=None, waits=True)


class Users(Scene):
    def user(self, name, urls, trusts=True, program=None):
        start, program = (user_of, program) if program else (local_user_of, self.program)
        desk = program.folder / "desk"
        net = SimpleNamespace(program=program, genesis_file=desk / "genesis.json" if trusts else "unverified")
        user = start(name, net, desk, urls)
        if name in LIBRARIES:
            self.addCleanup(user.close)
        return user

    @staticmethod
    def make_desk(program, genesis="testnet/genesis.json"):
        (program.folder / "desk").mkdir()
        shutil.copy(program.folder / genesis, program.folder / "desk")


class Testnet(Users):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--snapshot-interval 10000")
        cls.program("testnet add companion")
        cls.make_desk(cls.program)
        cls.urls = [cls.program.url(f"testnet/node{number}") for number in range(4)]
        cls.healthy = Client(cls.urls[3], trust=Genesis.load(cls.program.folder / "desk/genesis.json"))
        cls.faucet = Sender(cls.healthy, SecretKey.load(cls.program.folder / "testnet/keys/faucet"))

    def setUp(self):
        self.pool = ThreadPoolExecutor(64)
        self.addCleanup(self.pool.shutdown, wait=False)

    def watched(self, name):
        """Returns a user, and the list of its requests as (number of the node, path, body)."""
        requests = []

        def logging(number):
            return proxy(self.urls[number], lambda path, body: requests.append((number, path, body)))

        return self.user(name, [self.enterContext(logging(number)) for number in range(4)]), requests

    def begin(self, situation):
        self.addCleanup(self.program, f"testnet {situation[1]}")
        self.program(f"testnet {situation[0]}")

    def accounts(self, names=USERS):
        """Returns the file of a newly funded key for each name."""
        keys = {name: SecretKey.create() for name in names}
        self.faucet.send(*(Transfer(key.address, 10_000) for key in keys.values()))
        for key in keys.values():
            (self.program.folder / key.address).touch(0o600)
            (self.program.folder / key.address).write_text(key.seed)
        return {name: self.program.folder / key.address for name, key in keys.items()}

    def wait_for_all_nodes(self):
        height = self.healthy.status().height
        for number in range(4):
            self.program.reach(f"testnet/node{number}", height)
        return height

    def follow(self, name, start, until, **selection):
        """Returns once the stream is open at the first node: its future heights, and its requests."""
        user, requests = self.watched(name)
        wanted = {"start": start, "until": until, "seconds": PATIENT_SECONDS, **selection}
        heights = self.pool.submit(lambda: [block["height"] for block in user.ask("events", **wanted)["blocks"]])
        self.assertEqual(eventually("the stream is open", lambda: self.streams(requests)), [0])
        return heights, requests

    @staticmethod
    def streams(requests):
        return [number for number, path, _ in requests if path.startswith("/v1/events")]

    def assert_paid(self, to, answers):
        self.assertEqual([answer for answer in answers if answer.get("status") != "committed"], [])
        self.assertEqual(self.healthy.account(to, min_height=max(a["height"] for a in answers)).balance, len(answers))

    def check_sending(self, user, key_file, count=1):
        to = new_address()
        self.assert_paid(to, pay(user, key_file, to, count))

    def check_list(self, user, key_file):
        to = new_address()
        (self.program.folder / to).write_text("to,amount" + f"\n{to},1" * 70)
        options = ("--label", "list", "--key", key_file, "--new-address", "--timeout", PATIENT_SECONDS)
        paid = user.run("tx", "pay", to, *options)
        self.assert_has(paid, done=70)
        self.assertEqual(self.healthy.account(to, min_height=paid["results"][-1]["height"]).balance, 70)

    def finish(self, tasks):
        for task, future in tasks.items():
            with self.subTest(task):
                future.result()

    def check_failover(self, situation):
        changed, created, selected = new_address(), new_address(), new_address()
        self.faucet.transfer(changed, 1)
        keys, shared_keys = self.accounts((*USERS, "list")), self.accounts()
        jobs = ("send", "send from a new account", "send after another app", "read", "read a new entry")
        users = {job: {name: self.user(name, self.urls) for name in USERS} for job in jobs}
        start = self.wait_for_all_nodes()
        streams = {name: self.follow(name, start, start, account=selected)[0] for name in USERS}
        for name in USERS:
            self.check_sending(users["send"][name], keys[name])
            for job in jobs[1:]:
                self.assert_has(users[job][name].ask("account", name=changed), balance=1)
        until = self.wait_for_all_nodes() + 20
        whole_streams = {name: self.follow(name, start, until)[0] for name in USERS}

        self.begin(situation)
        run = self.pool.submit
        tasks = {f"send: {name}": run(self.check_sending, users["send"][name], keys[name]) for name in USERS}
        tasks["pay a list"] = run(self.check_list, users["send"]["commands"], keys["list"])
        of_other_app = [
            Sender(self.healthy, SecretKey.load(key)).submit(Transfer(created, 1)) for key in shared_keys.values()
        ]
        paid = self.faucet.submit(Transfer(changed, 1), Transfer(selected, 1))
        new_keys = self.accounts()
        for sent in of_other_app:
            sent.result(TIMEOUT_SECONDS)
        checks = {
            "send from a new account": lambda user, name: self.check_sending(user, new_keys[name]),
            "send after another app": lambda user, name: self.check_sending(user, shared_keys[name]),
            "read": lambda user, _: eventually(
                "it is current", lambda: user.ask("account", name=changed)["balance"] == 2
            ),
            "read a new entry": lambda user, _: self.assert_has(user.ask("account", name=selected), balance=1),
        }
        tasks |= {
            f"{job}: {name}": run(check, users[job][name], name) for job, check in checks.items() for name in USERS
        }
        self.finish(tasks)
        while self.healthy.status().height < until:
            self.faucet.transfer(created, 1)
        for name in USERS:
            with self.subTest(f"follow: {name}"):
                self.assertEqual(whole_streams[name].result(), list(range(start, until + 1)))
                self.assertEqual(streams[name].result(), [paid.result().height])

    def check_streams_stay(self, while_quiet):
        selected = new_address()
        start = self.wait_for_all_nodes()
        streams = {name: self.follow(name, start, start, account=selected) for name in USERS}
        while_quiet(lambda: {name: self.streams(requests) for name, (_, requests) in streams.items()})
        paid = self.faucet.transfer(selected, 1)
        for name, (heights, _) in streams.items():
            self.assertEqual(heights.result(), [paid.height], name)


class RunningChain(Testnet):
    def test_a_burst_of_payments_while_the_first_node_dies(self):
        counts = {"commands": 20, "rust": 20, "python": 100, "javascript": 1000}
        keys = self.accounts()
        self.wait_for_all_nodes()
        users = {name: self.user(name, self.urls) for name in USERS}
        tasks = {name: self.pool.submit(self.check_sending, users[name], keys[name], counts[name]) for name in USERS}
        eventually("a payment is in a block", lambda: self.healthy.account(keys["javascript"].name).nonce)
        self.begin(FIRST_NODE["is dead"])
        self.finish(tasks)

    def test_a_list_sends_the_same_bytes_when_its_node_is_cut_off(self):
        posted = []

        def cut_before_rows(_, body):
            if body and b"rows/".hex().encode() in body:
                if not posted:
                    self.begin(CUT_OFF)
                posted.append(json.loads(body))

        [key] = self.accounts(["list"]).values()
        self.wait_for_all_nodes()
        self.check_list(
            self.user("commands", [self.enterContext(proxy(url, cut_before_rows)) for url in self.urls]), key
        )
        self.assertEqual(posted[1], posted[0])

    def test_a_missing_entry_is_read_from_the_newest_node_although_the_first_one_advances(self):
        account, absences = new_address(), []
        for _ in range(2):
            self.faucet.transfer(new_address(), 1)
            self.wait_for_all_nodes()
            status, text = request(f"{self.urls[0]}/v1/accounts/{account}?proof=true")
            absences.append((status, text.encode()))
        lagging_status = self.program.status("testnet/node0")
        self.faucet.transfer(account, 1)
        self.wait_for_all_nodes()

        def lagging_node(unsent, path, _):
            if path.startswith("/v1/status"):
                return 200, json.dumps(lagging_status | {"block_time": int(time.time() * 1000)}).encode()
            if path.startswith("/v1/accounts/"):
                return unsent.pop(0) if unsent else absences[-1]
            return None

        def load_balancer(unsent, path, _):
            """Its status is current, but its first read reaches a node that lags."""
            return unsent.pop() if unsent and path.startswith("/v1/accounts/") else None

        for name in USERS:
            first = self.enterContext(proxy(self.urls[0], partial(lagging_node, absences.copy())))
            others = self.urls[1:]
            # Only the libraries read twice. A command compares the nodes first, and then reads once.
            if name in LIBRARIES:
                others = [self.enterContext(proxy(url, partial(load_balancer, absences[:1]))) for url in others]
            with self.subTest(name):
                self.assert_has(self.user(name, [first, *others]).ask("account", name=account), balance=1)

    def test_on_a_stalled_chain_streams_stay_and_no_node_gets_a_payment_twice(self):
        keys = self.accounts()
        senders = {name: self.watched(name) for name in USERS}

        def stall(streams):
            self.begin(STALLED)
            tasks = {name: self.pool.submit(self.check_sending, senders[name][0], keys[name]) for name in USERS}
            time.sleep(QUIET_SECONDS)
            heights = [self.program.status(f"testnet/node{number}")["height"] for number in range(4)]
            for name, (_, requests) in senders.items():
                # The other half may have finished one more block.
                self.assertLessEqual(len(streams()[name]), 1 + (heights[0] < max(heights)), name)
                posts = Counter((number, body) for number, _, body in requests if body)
                self.assertEqual((set(posts.values()), len({body for _, body in posts})), ({1}, 1), name)
                self.assert_has(self.user(name, self.urls).ask("account", name=keys[name].name), balance=10_000)
            self.program("testnet heal")
            self.finish(tasks)

        self.check_streams_stay(stall)


for trouble, commands in FIRST_NODE.items():
    test_name = "test_the_first_node_" + trouble.replace(" ", "_")
    setattr(RunningChain, test_name, lambda self, commands=commands: self.check_failover(commands))


class IdleChain(Testnet):
    @classmethod
    def prepare(cls):
        super().prepare()
        nodes = [folder.parent.name for folder in cls.program.folder.glob("testnet/*/tintype.toml")]
        for node in nodes:
            cls.program.configure(f"testnet/{node}", "idle_block_interval_ms = 1000", "idle_block_interval_ms = 600000")
        for node in nodes:
            cls.program(f"testnet restart {node}")
        eventually("all are connected", lambda: all(cls.program.status(f"testnet/{n}")["peers"] == 4 for n in nodes))
        cls.faucet.transfer(new_address(), 1)

    def test_streams_stay(self):
        def wait(streams):
            time.sleep(QUIET_SECONDS)
            self.assertEqual(streams(), {name: [0] for name in USERS})

        self.check_streams_stay(wait)

    def test_when_the_first_node_is_cut_off_a_payment_moves_although_no_node_is_ahead(self):
        keys = self.accounts()
        self.wait_for_all_nodes()
        self.program(f"testnet {CUT_OFF[0]}")
        self.finish(
            {name: self.pool.submit(self.check_sending, self.user(name, self.urls), keys[name]) for name in USERS}
        )


class OtherPlaces(Users):
    def test_after_a_fresh_start_the_error_names_the_other_chain(self):
        program = self.program
        start = f"testnet --detach --validators 1 --base-port {program.reserve_ports()}"
        urls = [program(start)["nodes"][0]["http"]]
        self.make_desk(program)
        key = shutil.copy(program.folder / "testnet/keys/alice", program.folder)
        users = {name: self.user(name, urls) for name in USERS}
        unverified = {f"{name} without trust": self.user(name, urls, trusts=False) for name in ("python", "javascript")}
        for user in (users | unverified).values():
            self.assert_has(pay(user, key, new_address(), count=5)[0], status="committed")
        block = program("query block latest")
        program("testnet down")
        chain = program(f"{start} --fresh")["chain_id"][:12]
        bob = program("keys show bob")["address"]

        def check(name, user):
            [sent] = pay(user, key, new_address())
            self.assertIn(chain, sent["error"]["message"])
            self.assertNotRegex(str(sent), "may (still )?be committed|'unknown'")
            read = user.ask("account", name=bob)
            if name in unverified:
                self.assert_has(read, balance=1_000_000)
            else:
                self.assertIn(chain, read["error"]["message"])
            followed = user.ask("events", start=0, until=0, after=block, seconds=PATIENT_SECONDS)
            self.assertEqual(followed["error"]["code"], "chain_went_back")

        with ThreadPoolExecutor(8) as pool:
            tasks = {name: pool.submit(check, name, user) for name, user in (users | unverified).items()}
        for name, task in tasks.items():
            with self.subTest(name):
                task.result()

    def test_a_library_uses_a_seeded_key_only_on_loopback(self):
        [host] = self.enterContext(network(["host"]))
        program = host.program(binary())
        url = program("testnet --detach --validators 1 --seed shop")["nodes"][0]["http"]
        self.make_desk(program)
        key = program.folder / "testnet/keys/alice"
        for name in LIBRARIES:
            with self.subTest(name):
                [sent] = pay(self.user(name, [url], program=program), key, new_address())
                self.assert_has(sent, status="committed")
                refused = pay(self.user(name, [url, f"https://{host.address}"], program=program), key, new_address())
                self.assertEqual((refused[0] if name == "rust" else refused)["error"]["code"], "seeded_key")

    def test_an_ipv6_address_without_a_port(self):
        [host] = self.enterContext(network(["host"]))
        program, account = host.program(binary()), new_address()
        program("init --dir node --listen 127.0.0.1:26000 --http [::1]:80")
        program(f"genesis node --open --account rich={account}=5 --new-address")
        self.make_desk(program, "node/genesis.json")
        host.spawn([program.binary, "node", "--dir", "node"])
        program("status --ready --wait 60 --dir node")
        for name in USERS:
            with self.subTest(name):
                self.assert_has(
                    self.user(name, ["http://[::1]"], program=program).ask("account", name=account), balance=5
                )
