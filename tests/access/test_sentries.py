"""Follows the runbooks for sentries and API nodes, with ports on loopback in place of the hosts."""

import re
import shutil
from itertools import product

from harness.program import eventually, request, stop, text_of
from harness.runbooks import Section
from harness.scene import Scene

SENTRIES = Section("guide/deploying.md#validators-behind-sentries")
API_NODES = Section("guide/deploying.md#api-nodes")
VALIDATORS = ("paris", "rome", "oslo", "bern")
OWN_SENTRIES = {name: f"{name}-sentry" for name in VALIDATORS}


def arguments(section, start, changes=None):
    return section.command(start, changes).removeprefix("tintype ").split(" --json")[0]


class Runbook(Scene):
    @classmethod
    def prepare(cls):
        first = cls.program.reserve_ports()
        names = (*VALIDATORS, *(f"{name}-sentry" for name in VALIDATORS), "api", "lima", "lima-sentry")
        cls.ports = {name: first + 2 * index for index, name in enumerate(names)}

    @classmethod
    def address(cls, name):
        return f"127.0.0.1:{cls.ports[name]}"

    @classmethod
    def init(cls, name, line):
        line = re.sub(r" --http \S+", "", line)
        line = re.sub(r" --tls-\w+ \S+", "", line)
        line += f" --dir {name} --listen {cls.address(name)} --http 127.0.0.1:{cls.ports[name] + 1}"
        done = cls.program.execute(f"--json {line}")
        assert done.returncode == 0, done
        (cls.program.folder / f"{name}.json").write_bytes(done.stdout)
        return done.stderr.decode()

    @classmethod
    def start(cls, sentry_of, protocol=None, is_private=False):
        """Starts the validators, the sentries that `sentry_of` gives them, and an API node."""
        program, sentries = cls.program, sorted(set(sentry_of.values()))
        for name, sentry in sentry_of.items():
            changes = {"paris": name, "10.0.0.2:26000": cls.address(sentry)}
            cls.init(name, arguments(SENTRIES, "tintype init --name paris ", changes))
        treasury = program("keys add treasury --dir api")["address_text"]
        program("keys add erin --dir api")
        public = {f"192.0.2.{n + 1}:26000": cls.address(sentries[n % len(sentries)]) for n in range(4)}
        for sentry in sentries:
            own = ",".join(cls.address(name) for name in VALIDATORS if sentry_of[name] == sentry)
            changes = {"paris-sentry": sentry, "10.0.0.1:26000": own} | public
            cls.init(sentry, arguments(SENTRIES, "tintype init --name paris-sentry", changes))
        line = arguments(SENTRIES, "tintype genesis", {"ADDRESS": treasury})
        program(line if is_private else re.sub(r" --member \S+", "", line) + " --open")
        genesis = program.read("genesis.json") | ({"protocol_version": protocol} if protocol else {})
        for folder in (".", *VALIDATORS, *sentries):
            program.write(f"{folder}/genesis.json", genesis)
        advice = cls.init("api", arguments(API_NODES, "tintype init", dict(list(public.items())[:2])))
        processes = {name: program.start_node(name) for name in (*sentries, *VALIDATORS, "api")}
        approvals = re.findall(r"tintype (tx member add \w+)", advice)
        assert len(approvals) == is_private, advice
        for line, name in product(approvals, VALIDATORS[:3]):
            program(f"status {name} --ready --wait 120 --dir {name}")
            program(f"{line} --dir {name}")
        return processes

    def await_tolerance(self, name, spare, absent=()):
        """Fails at once if the node claims more."""

        def has_figure():
            status = self.program.status(name)
            figure, names = status["fault_tolerance"], [one["name"] for one in status["absent_validators"] or ()]
            if figure and names == list(absent) and figure["spare_validators"] > spare:
                raise ValueError(f"{name} overstates the tolerance: {figure}")
            return figure and (figure["spare_validators"], names) == (spare, list(absent))

        eventually(f"{name} has a tolerance of {spare}", has_figure)

    def check(self, name):
        """Waits until the runbook's checks pass, and returns what they print."""
        lines = [f"{arguments(SENTRIES, start)} --dir {name}" for start in ("tintype status", "tintype doctor")]
        return eventually(f"{name} is healthy", lambda: [text_of(self.program, line) for line in lines])

    def pay(self):
        line = arguments(API_NODES, "tintype tx")
        self.assertEqual(self.program(f"{line} --dir api")["status"], "committed")


class PrivateChain(Runbook):
    def test_the_chain_survives_one_of_four_sentries_and_each_node_says_so(self):
        processes = self.start(OWN_SENTRIES, is_private=True)
        for name in processes:
            self.await_tolerance(name, 1)
        for name in ("paris", "paris-sentry", "api"):
            for text in self.check(name):
                self.assertIn("1 more validator may fail", text)
        self.program("snapshot take --from treasury --dir api")
        line = f"{arguments(SENTRIES, 'tintype verify roots')} --dir paris"
        eventually("paris has all attestations", lambda: self.program(line))
        self.pay()
        processes.pop("bern-sentry").terminate()
        del processes["bern"]
        self.pay()
        for name in processes:
            self.await_tolerance(name, 0, ["bern"])
            self.assertEqual(self.program.status(name)["notices"], [])


class OpenChain(Runbook):
    """Each test leaves all nodes running."""

    @classmethod
    def prepare(cls):
        super().prepare()
        cls.processes = cls.start(OWN_SENTRIES, protocol=10)

    def setUp(self):
        self.await_tolerance("paris", 1)

    def start_again(self, name):
        self.processes[name] = self.program.start_node(name)

    def test_a_wiped_validator_votes_again_as_the_runbook_says(self):
        program, processes = self.program, self.processes
        stop(processes["paris"])
        for folder in (program.folder / "paris").iterdir():
            if folder.is_dir():
                shutil.rmtree(folder)
        wiped = program.start_node("paris")
        self.pay()
        highest = max(program.status(name)["height"] for name in VALIDATORS[1:])
        eventually("paris follows the chain", lambda: program.status("paris")["height"] >= highest)
        self.assertFalse(program.status("paris")["voting"])

        def missed():
            return [node["name"] for node in program.read("paris/nodes.json")["nodes"] if node["missing"]]

        def misses_nobody_until(height):
            if names := missed():
                raise ValueError(f"paris says that {names} do not vote")
            return program.status("paris")["height"] >= height

        eventually("paris hears the others", lambda: not missed())
        later = program.status("paris")["height"] + 4
        eventually("more blocks follow", lambda: misses_nobody_until(later))
        stop(wiped)
        line = arguments(SENTRIES, "tintype node --vote-from", {"HEIGHT": str(highest + 3)})
        processes["paris"] = program.spawn(f"{line} --dir paris", "paris.log")
        eventually("the others have that height", lambda: program.status("rome")["height"] >= highest + 3)
        # From now on, no block is made without paris.
        stop(processes["rome"])
        self.addCleanup(self.start_again, "rome")
        self.pay()

    def test_a_sentry_that_is_set_up_anew_gets_the_old_blocks(self):
        program, processes = self.program, self.processes
        self.pay()
        program("snapshot take --from treasury --dir api")
        stop(processes["paris-sentry"])
        for folder in (program.folder / "paris-sentry").iterdir():
            if folder.is_dir():
                shutil.rmtree(folder)
        program.configure("paris-sentry", 'mode = "auto"', 'mode = "snapshot"')
        self.start_again("paris-sentry")

        def has_all_blocks():
            status = program.status("paris-sentry")
            return status["ready"] and status["origin"]["from"] == "snapshot" and status["earliest_block"] == 1

        eventually("the sentry has every block", has_all_blocks)

    def test_commands_combine_what_the_sentries_know(self):
        program = self.program
        error = program("tx upgrade --dir paris --timeout 1", 3)["error"]
        self.assertNotIn("newer binary", error["help"])
        self.assertIn("for bern, oslo, rome, ask the validator or its sentry", error["help"])
        add = re.search("`tintype (remote add .*?)`", error["help"])[1]
        for name in VALIDATORS[1:]:
            program(add.replace("bern", name).replace("URL", program.url(f"{name}-sentry")))
        self.assertTrue(all(one["supports"] for one in program("query upgrade --dir paris")["validators"]))
        self.assertEqual(program("tx upgrade --dir paris")["status"], "pending")
        for name in ("rome", "oslo"):
            program(f"tx upgrade --dir {name} --force")
        eventually("the approvals have met", lambda: program("query upgrade --dir bern")["protocol"] > 10)

        # With power 3 of 7, the chain depends on lima.
        changes = {"paris": "lima", "10.0.0.2:26000": self.address("lima-sentry")}
        self.init("lima", arguments(SENTRIES, "tintype init --name paris ", changes) + " --genesis genesis.json")
        peers = f"{self.address('lima')},{self.address('api')}"
        self.init("lima-sentry", f"init --no-discovery --genesis genesis.json --peer {peers}")
        for name in ("lima-sentry", "lima"):
            self.addCleanup(stop, program.start_node(name))
        program("status --ready --wait 60 --dir lima")
        line = f"tx validator add {program.status('lima')['public_key']} --power 3 --dry-run --new-address --dir paris"
        self.assertIn("`tintype remote add NAME URL", program(line, 3)["error"]["help"])
        program(f"remote add lima {program.url('lima-sentry')} --dir paris")
        program(line)

    def test_an_open_api_of_a_sentry_shows_its_validator_only_with_a_token(self):
        program, processes = self.program, self.processes
        self.await_tolerance("paris-sentry", 1)
        address = f"/tcp/{self.ports['paris']}"
        for route in ("v1/peers", "v1/status", "v1/nodes", "v1/validators", "v1/upgrade", "metrics"):
            code, text = request(f"{program.url('paris-sentry')}/{route}")
            self.assertEqual(code, 200)
            if route != "v1/peers":
                self.assertNotIn(address, text)
                self.assertNotIn(f":{self.ports['paris'] + 1}", text)
        self.assertEqual(program("invite --dir paris", 1)["error"]["code"], "hidden_validator")
        program("invite --dir paris --force")
        self.assertEqual(program.execute("invite --dir paris-sentry").stderr, b"")

        stop(processes["paris-sentry"])
        # The node takes this address for an outer one, and yet no other host can reach it.
        program.configure("paris-sentry", 'address = "127.0.0.1:', 'address = "[::ffff:127.0.0.1]:')
        program(f"remote add paris {program.url('paris')} --dir paris-sentry")
        self.start_again("paris-sentry")

        def shown_address():
            peers = program.get("paris-sentry", "v1/peers")["peers"]
            return next((peer["address"] for peer in peers if peer["role"] == "validator"), None)

        # If the validator dials first, the connection comes from another port than the one it listens on.
        shown = eventually("a token shows the address", shown_address)
        self.assertRegex(shown, r"^/ip4/127\.0\.0\.1/tcp/\d+")
        self.assertIn(program.url("paris"), str(program.get("paris-sentry", "v1/network")))
        for route in ("v1/peers", "v1/status", "v1/nodes", "v1/network"):
            code, text = request(f"{program.url('paris-sentry')}/{route}")
            self.assertEqual(code, 200)
            self.assertNotIn(address, text)
            self.assertNotIn(shown, text)
            self.assertNotIn(program.url("paris"), text)
        self.assertEqual(program.status("paris-sentry")["notices"], [])


class SharedSentry(Runbook):
    def test_a_sentry_that_two_validators_share_leaves_no_tolerance(self):
        sentry_of = {"paris": "paris-sentry", "rome": "rome-sentry", "oslo": "oslo-sentry", "bern": "oslo-sentry"}
        for name in self.start(sentry_of):
            self.await_tolerance(name, 0)
        [notice] = eventually("a sentry gives the reason", lambda: self.program.status("paris-sentry")["notices"])
        self.assertIn("a sentry of its own", notice)
        self.assertNotIn("ports", notice)
        for text in self.check("paris"):
            self.assertIn("one more failure can stop the chain", text)


class MissingSigner(Runbook):
    def test_a_node_without_its_signer_does_not_blame_the_other_validators(self):
        program = self.program
        program.start_testnet("--sentries --validators 2")
        program("testnet add spare")
        program("testnet stop spare")
        key = program.status("testnet/node0")["public_key"]
        with (program.folder / "testnet/spare/tintype.toml").open("a") as settings:
            settings.write(f'\n[signer]\naddress = "{self.address("lima")}"\npublic_key = "{key}"\n')
        program.start_node("testnet/spare")
        program.reach("testnet/spare", program("tx transfer alice bob 5 --node node0")["height"] + 2)
        said = program.execute("status --dir testnet/spare").stdout.decode()
        self.assertIn("does not answer", said)
        self.assertNotIn("is not connected, and does not vote", said)


class Restored(Runbook):
    def test_a_chain_that_is_restored_on_separate_hosts_begins_behind_its_sentries(self):
        program, names = self.program, ("paris", "rome")
        program.start_testnet("--validators 2")
        program("snapshot take")
        program("testnet down")
        keys = [one["public_key"] for one in program.read("testnet/genesis.json")["validators"]]
        validators = " ".join(f"--validator {name}={key}" for name, key in zip(names, keys, strict=True))
        sentries = ",".join(self.address(f"{name}-sentry") for name in names)
        for index, name in enumerate(names):
            key = shutil.copy(program.folder / f"testnet/node{index}/key", program.folder / f"{name}.key")
            peers = f"--no-discovery --peer {self.address(f'{name}-sentry')}"
            self.init(name, f"restore testnet --label again {validators} --key {key} {peers}")
            peers = f"--no-discovery --peer {self.address(name)},{sentries}"
            self.init(f"{name}-sentry", f"init --genesis {name}/genesis.json {peers}")
            program.start_node(name)
            program.start_node(f"{name}-sentry")
        for name in names:
            eventually(f"{name}'s sentry is ready", lambda name=name: program.status(f"{name}-sentry")["ready"])
