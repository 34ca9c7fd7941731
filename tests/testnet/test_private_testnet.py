"""A private testnet needs no more steps than an open one."""

import re
import shutil
from dataclasses import replace
from pathlib import Path

from harness.program import eventually, request, text_of
from harness.scene import Scene


def link_in(done):
    return re.search(r"see it live: (\S+)", done.stderr.decode())[1]


class PrivateTestnet(Scene):
    @classmethod
    def prepare(cls):
        cls.started = cls.program.execute(
            f"testnet --detach --private --validators 1 --base-port {cls.program.reserve_ports()}"
        )
        assert cls.started.returncode == 0, cls.started

    def test_the_link_and_the_token_of_an_app_work_at_a_node_that_is_added_later(self):
        program, link = self.program, link_in(self.started)
        advice = re.search("an app needs a token: tintype (.*)", self.started.stderr.decode())[1]
        tokens = [link.split("/token=")[1], text_of(program, advice).strip()]
        program("testnet add extra")
        self.assertEqual(link_in(program.execute("testnet status")), link)
        url = program.url("testnet/extra")
        answers = [request(f"{url}/v1/status", token=token)[0] for token in (*tokens, None)]
        self.assertEqual(answers, [200, 200, 401])
        self.assertTrue(program(f"query account bob --node {url.replace('127.0.0.1', 'localhost')}")["verified"])
        for log in program.folder.glob("testnet/*/*.log"):
            self.assertNotIn("tttok_", log.read_text())

    def test_the_browser_gets_the_link_through_a_private_file(self):
        tools = self.program.folder / "tools"
        tools.mkdir()
        for name in ("xdg-open", "open"):
            (tools / name).write_text(f'#!/bin/sh\necho "$1" >{self.program.folder}/opened\n')
            (tools / name).chmod(0o700)
        program = replace(self.program, env=self.program.env | {"PATH": f"{tools}:{self.program.env['PATH']}"})
        link = link_in(program.execute("testnet --detach --open"))
        page = Path(eventually("it is opened", (program.folder / "opened").read_text).strip())
        self.assertIn(link, page.read_text())
        self.assertEqual(page.stat().st_mode & 0o777, 0o600)

    def test_a_copy_notices_that_its_original_runs(self):
        program = self.program
        program.start_testnet("--private --validators 2 --dir original")
        program("testnet down --dir original")
        shutil.copytree(program.folder / "original", program.folder / "copy")
        program("testnet start node0 --dir original")
        self.assertIn("one is a copy of the other", program.execute("testnet start node0 --dir copy").stderr.decode())
