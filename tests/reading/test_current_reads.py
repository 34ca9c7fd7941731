"""A read of the present is verified and current, unless the user asks for something else."""

import fcntl
import itertools
import json
import re
import shutil
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from harness.books import transfer_in_each_block
from harness.fixtures import set_clock
from harness.program import Program, request, text_of
from harness.proxy import proxy
from harness.scene import Scene

HOUR = 3600
UNKNOWN_ID = "ab" * 32


def an_hour_later(program: Program) -> Program:
    later = replace(program, env=dict(program.env))
    set_clock(later, int(time.time()) + HOUR)
    return later


class StalledChain(Scene):
    """One of two validators is stopped, and the commands run an hour after the last block."""

    later: Program
    paid: Any
    picture: int

    @classmethod
    def prepare(cls) -> None:
        program = cls.program
        program.start_testnet("--validators 2")
        program("tx space create notes")
        program("tx put notes hello world")
        cls.paid = program("tx transfer alice bob 5 --reference INV-7")
        cls.picture = program("snapshot take")["height"]
        program("testnet add reader --space notes")
        program("testnet stop node1")
        cls.later = an_hour_later(program)

    def test_no_read_of_the_present_answers(self) -> None:
        lines = ["query account bob", "query reference alice INV-8", "query record notes none", "query accounts"]
        lines += ["query space notes --all", "query space notes --prefix h", "query validators", "query fees"]
        lines += ["query history --space notes", "query statement bob", f"query tx {UNKNOWN_ID}", "query block 99999"]
        lines += ["program list", "program show none", "program query none run", "picture list"]
        lines += ["query account bob --unverified"]
        with ThreadPoolExecutor(len(lines)) as pool:
            for line, (code, answer) in zip(lines, pool.map(self.later.run, lines), strict=True):
                with self.subTest(line):
                    self.assertEqual((code, answer.get("error", {}).get("code")), (5, "behind"), answer)
                    self.assertGreaterEqual(answer["age_seconds"], HOUR - 1)
                    self.assertRegex(answer["error"]["message"], r"\d+ min old.*clock.*node1 is stopped")
                    self.assertIn("--max-age", answer["error"]["help"])

    def test_what_does_not_change_and_diagnosis_still_work(self) -> None:
        height = self.paid["height"]
        lines = [f"query {what} --height {self.picture}" for what in ("account bob", "space notes --all", "fees")]
        lines += [f"query tx {self.paid['id']}", f"query block {height}", "query block latest", "query upgrade"]
        lines += [f"query history bob --before {height + 1}-0", f"picture show {self.picture}", "verify chain"]
        for line in lines:
            with self.subTest(line):
                self.assert_has(self.later(line), verified=True)
        self.assert_has(self.later(f"query statement bob --until {height}"), closed=True)
        self.assert_has(self.later("tx transfer carol bob 1 --no-wait"), status="pending")

    def test_an_old_state_is_read_on_purpose_and_shows_its_age(self) -> None:
        answer = self.later("query account bob --max-age 2h")
        self.assert_has(answer, verified=True, balance=1_000_005)
        self.assertGreaterEqual(answer["age_seconds"], HOUR - 1)
        self.assertRegex(text_of(self.later, "program list --max-age 2h"), r"\d+ min old")
        self.assertRegex(self.later("query record notes none --max-age 2h", 3)["error"]["message"], r"\d+ min old")
        for wrong in ("--max-age soon", "--max-age 0", "--max-age 2h --height 1"):
            self.later(f"query account bob {wrong}", 2)

    def test_a_folder_raises_the_limit_once(self) -> None:
        self.program(f"remote add api {self.program.url('testnet/node0')} --dir patient")
        settings = self.program.folder / "patient/client.toml"
        settings.write_text('max_age = "2h"')
        self.assert_has(self.later("query validators --dir patient"), verified=True)
        for wrong in ('max_age = "soon"', 'max-age = "2h"'):
            settings.write_text(wrong)
            self.assert_fails("query validators --dir patient", 1, "config_malformed")

    def test_only_the_user_exempts_a_follower_of_spaces(self) -> None:
        line = "query record notes hello"
        for place in ("--node reader", "--dir testnet/reader"):
            self.assertGreaterEqual(self.later(f"{line} {place}")["age_seconds"], HOUR - 1)
        self.assertRegex(text_of(self.later, f"{line} --node reader"), r"\d+ min old")
        self.program(f"remote add replica {self.program.url('testnet/reader')} --dir desk")
        self.assertEqual(self.later(f"{line} --dir desk", 5)["error"]["code"], "behind")
        (self.program.folder / "desk/client.toml").write_text('space_followers = ["replica"]')
        self.assert_has(self.later(f"{line} --dir desk"), value="world", verified=True)


class RunningChain(Scene):
    url: str
    chain: str

    @classmethod
    def prepare(cls) -> None:
        cls.chain = cls.program.start_testnet("--validators 1")["chain_id"]
        cls.url = cls.program.url("testnet/node0")

    @contextmanager
    def balancer(self, height: int, is_lagging: Iterator[bool]) -> Iterator[str]:
        """One URL before the node, and before another whose state stays at `height`."""

        def answer(path: str, _: bytes | None) -> tuple[int, bytes] | None:
            is_state = re.match(r"/v1/(accounts|spaces|parameters).*proof=true", path) and "height=" not in path
            if not is_state or not next(is_lagging):
                return None
            status, text = request(f"{self.url}{path}&height={height}")
            return status, text.encode()

        with proxy(self.url, answer) as url:
            yield url

    def test_a_folder_does_not_go_back_before_its_payment(self) -> None:
        program = self.program
        before = program("snapshot take")["height"]
        paid = program("tx transfer alice bob 5 --reference INV-7")
        with self.balancer(before, itertools.chain([True] * 3, itertools.repeat(False))) as url:
            self.assert_has(program(f"query reference alice INV-7 --node {url}"), id=paid["id"], verified=True)
        with self.balancer(before, itertools.repeat(True)) as url:
            line = f"query reference alice INV-7 --node {url}"
            refused = program(line, 5)
            self.assertGreaterEqual(refused["min_height"], paid["height"])
            older = re.findall(r"--max-age \w+", refused["error"]["help"])[0]
            self.assert_has(program(f"{line} {older}", 3), height=before, verified=True)
            self.assert_has(program(f"{line},{self.url}"), id=paid["id"])

    def test_a_read_needs_no_usable_file(self) -> None:
        self.program(f"remote add api {self.url} --dir odd")
        file, line = self.program.folder / "odd/newest-block.json", "query validators --dir odd"
        file.write_text("{" * 1000)
        height = self.program(line)["height"]
        self.assertEqual(json.loads(file.read_text())["height"], height)
        with file.open() as held:
            fcntl.flock(held, fcntl.LOCK_EX)
            self.program(line)
        file.unlink()
        file.mkdir()
        self.assert_has(self.program(line), verified=True)

    def test_a_read_needs_a_root_of_trust(self) -> None:
        lines = ("query validators", "query block 1", "program list", "mirror copy.sqlite --once")
        for line in (f"{line} --node {self.url} --dir nowhere" for line in lines):
            with self.subTest(line):
                self.assert_fails(line, 4, "unverified")
                self.program(f"{line} --unverified")
        self.assert_has(self.program(f"query validators --node {self.url} --dir nowhere --unverified"), verified=False)
        self.assertFalse((self.program.folder / "nowhere").exists())

    def test_a_remote_pins_its_chain(self) -> None:
        self.assertIn(self.chain, text_of(self.program, f"remote add api {self.url} --dir pinned"))
        bob = self.program("keys show bob")["address"]
        self.assert_has(self.program(f"query account {bob} --dir pinned"), verified=True)

        def richer(path: str, _: bytes | None) -> tuple[int, bytes] | None:
            return (200, json.dumps(json.loads(request(self.url + path)[1]) | {"balance": 7}).encode())

        with proxy(self.url, richer) as url:
            self.assert_fails(f"query account {bob} --dir pinned --node {url}", 4, "verification_failed")

    def test_the_remotes_of_an_earlier_release_get_their_genesis(self) -> None:
        for folder, known in (("with-id", {"chain_id": self.chain}), ("without-id", {})):
            (self.program.folder / folder).mkdir()
            self.program.write(f"{folder}/remotes.json", {"remotes": [{"name": "api", "url": self.url} | known]})
            self.assert_has(self.program(f"query validators --dir {folder}"), verified=True)
            self.assertEqual(self.program.read(f"{folder}/genesis.json"), self.program.read("testnet/genesis.json"))
        (self.program.folder / "with-id/genesis.json").unlink()
        of_another_chain = {"name": "api", "url": self.url, "chain_id": UNKNOWN_ID}
        self.program.write("with-id/remotes.json", {"remotes": [of_another_chain]})
        self.assert_fails("query validators --dir with-id --node api", 4, "verification_failed")


class ChainSetBack(Scene):
    def test_folders_follow_a_chain_that_was_loaded_or_replaced(self) -> None:
        program = self.program
        port = program.reserve_ports()
        program(f"testnet --detach --validators 1 --base-port {port}")
        url, bob = program.url("testnet/node0"), program("keys show bob")["address"]
        program(f"remote add api {url} --dir desk")
        program("testnet save start")
        transfer_in_each_block(program, "alice", 29)
        paid = program("tx transfer alice bob 1")
        self.assert_has(program(f"query account {bob} --dir desk"), balance=1_000_030)
        shutil.copytree(program.folder / "desk", program.folder / "elsewhere")
        program("testnet load start")
        self.assertFalse((program.folder / "testnet/newest-block.json").exists())
        for folder in ("desk", "testnet"):
            answer = program(f"query account {bob} --dir {folder}")
            self.assertEqual(answer["balance"], 1_000_000)
            self.assertLess(program.read(f"{folder}/newest-block.json")["height"], paid["height"])

        (program.folder / "testnet/client.toml").write_text('max_age = "5m"')
        program("testnet down")
        chain = program(f"testnet --detach --fresh --validators 1 --base-port {port}")["chain_id"]
        self.assert_has(program("query account bob"), verified=True)
        self.assertTrue((program.folder / "testnet/client.toml").exists())
        error = program("query validators --dir elsewhere", 5)["error"]
        self.assert_fails(f"remote add api {url} --dir elsewhere", 3, "wrong_chain")
        self.assert_fails(f"remote add other {url} --chain-id {chain} --dir elsewhere", 3, "wrong_chain")
        advice = re.findall("`tintype (remote add .*?)`", error["help"])[0]
        program(advice.replace("NAME", "api").replace("URL", url).replace("ID", chain))
        self.assert_has(program("query validators --dir elsewhere"), verified=True)
