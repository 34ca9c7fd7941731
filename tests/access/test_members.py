"""A private network keeps strangers out, and tokens keep the API closed."""

import base64
import re
from dataclasses import replace
from pathlib import Path

from harness.program import eventually, request, stop, text_of
from harness.proxy import FakeNode
from harness.scene import Scene, hurry


class Members(Scene):
    def start(self, name, options=""):
        program = self.program
        program.start_testnet(f"--dir {name} --validators 2 {options}")
        self.addCleanup(program, f"testnet down --dir {name}")

    def outsider(self, node, testnet, peer="node0"):
        """A node with the genesis and one address. Returns its key."""
        program = self.program
        address = program.status(f"{testnet}/{peer}")["p2p"][0]
        key = program(f"init --dir {node} --listen /ip4/127.0.0.1/tcp/0 --http 127.0.0.1:0 --peer {address}")
        program.write(f"{node}/genesis.json", program.read(f"{testnet}/genesis.json"))
        hurry(program, node)
        self.addCleanup(stop, program.start_node(node))
        return key["public_key"]

    def await_refusal(self, node):
        def problem():
            return [text for text in self.program.status(node)["problems"] if "tintype tx member add ttpub1" in text]

        eventually(f"{node} says why it is refused", problem)

    def test_a_stranger_gets_nothing_until_it_is_admitted_and_after_it_is_removed(self):
        program = self.program
        self.start("closed", "--private")
        key = self.outsider("guest", "closed")
        self.await_refusal("guest")
        self.assertEqual([program.status("guest")[field] for field in ("height", "peers")], [0, 0])
        program(f"tx member add {key} --new-address --dir closed")
        self.assertEqual(program("query members --dir closed")["members"], [key])
        program.reach("guest", program("tx transfer alice bob 1 --dir closed")["height"])
        [node] = program("status node0 --peers --dir closed")["nodes"]
        self.assertEqual(sorted(peer["role"] for peer in node["peers"]), ["member", "validator"])
        removed = program(f"tx member remove {key} --dir closed")
        self.assertEqual(removed["cut_off"], [key])
        self.await_refusal("guest")
        [remedy] = program.status("guest")["remedies"]
        self.assertRegex(f"{remedy['condition']}; {remedy['risk']}", "not removed .* on purpose; anyone")
        paid = program("tx transfer alice bob 1 --dir closed")["height"]
        self.assertLess(program.status("guest")["height"], paid)

    def test_a_new_node_finds_members_that_its_genesis_lacks(self):
        program = self.program
        self.start("grown", "--private")
        program("testnet add relay --dir grown")
        key = self.outsider("late", "grown", "relay")
        program(f"tx member add {key} --new-address --dir grown")
        program.reach("late", program("tx transfer alice bob 1 --dir grown")["height"])

        def roles():
            return sorted(peer["role"] for peer in program.get("late", "v1/peers")["peers"])

        eventually(
            "it is a peer like the others",
            lambda: roles() == ["member", "validator", "validator"],
        )

    def test_closing_lists_who_is_cut_off_and_a_restore_does_not_open_again(self):
        program = self.program
        self.start("open")
        key = self.outsider("visitor", "open")
        before = program("tx transfer alice bob 1 --dir open")["height"]
        program.reach("visitor", before)
        url = f"{program.url('open/node0')}/v1/status"
        self.assertEqual(request(url)[0], 200)
        self.assertEqual(program("tx network private --dir open")["cut_off"], [key])
        self.await_refusal("visitor")
        self.assertEqual(request(url)[0], 401, "a bare proxy on this host would look the same")
        program("testnet down --dir open")
        self.restore(f"open/node0 --to-height {before}", "again")
        self.assertTrue(program("query members --dir again")["private"])
        program("tx network open --dir again")
        self.assertFalse(program.status("again/node0")["private"])

    def test_a_copy_of_a_running_node_keeps_what_followed_a_change_of_validators(self):
        program = self.program
        self.start("live", "--private")
        key = program("init --dir gone")["public_key"]
        program(f"tx member add {key} --new-address --dir live")
        program("snapshot take --dir live")
        program("tx validator add node0 --power 5 --dir live")
        program(f"tx member remove {key} --dir live")
        reader = replace(program, env=program.env | {"TINTYPE_TOKEN": program.token("live/node0")})
        reader.start_testnet(f"--dir copy --validators 1 --fork {program.url('live/node0')}")
        self.assertEqual(program("query members --dir copy")["members"], [])


class Tokens(Scene):
    @classmethod
    def prepare(cls):
        program = cls.program
        program.start_testnet("--validators 1")
        program("testnet stop node0")
        program.configure("testnet/node0", "[http]", "[http]\nrequire_token = true")
        program("testnet start node0")
        cls.url = program.url("testnet/node0")

    def test_a_token_has_its_scope_until_it_is_removed(self):
        program = self.program
        token = program("token add reader --scope read")["token"]
        self.assertNotIn(token, (program.folder / "testnet/node0/tokens.json").read_text())
        self.assertIn(
            {"name": "reader", "scope": "read", "node": "node0"},
            program("token list")["tokens"],
        )
        self.assertEqual(request(f"{self.url}/metrics")[0], 401)
        (program.folder / "elsewhere").mkdir()
        self.assertEqual(
            program(f"query validators --unverified --node {self.url} --dir elsewhere", 3)["error"]["code"],
            "unauthorized",
        )
        program.env["TINTYPE_TOKEN"] = token
        self.addCleanup(program.env.pop, "TINTYPE_TOKEN")
        program(f"query account bob --node {self.url}")
        self.assertEqual(
            program(f"tx transfer alice bob 1 --node {self.url}", 3)["error"]["code"],
            "forbidden",
        )
        program("token remove reader")
        self.assertEqual(
            program(f"query account bob --node {self.url}", 3)["error"]["code"],
            "unauthorized",
        )

    def test_the_advice_for_a_forgotten_token_works(self):
        program = self.program
        (program.folder / "lost.token").write_text(text_of(program, "token add lost --scope read"))
        program(f"remote add rome {self.url} --token-file lost.token --dir desk")
        program("token remove lost")
        program.env["TOKEN_FILE"] = "new.token"
        self.addCleanup(program.env.pop, "TOKEN_FILE")
        refused = program("status --dir desk", 5)
        [remedy] = refused["remedies"]
        create = re.search("`tintype (.*) > FILE`", remedy["action"])[1]
        (program.folder / "new.token").write_text(text_of(program, create.replace("NAME", "desk")))
        self.addCleanup(program, "token remove desk")
        shell = replace(program, binary=Path("sh"))
        done = shell.execute("-e", input=remedy["command"].replace("tintype", str(program.binary), 1).encode())
        self.assertEqual(done.returncode, 0, done.stderr)
        program("status --ready --wait 60 --dir desk")
        # The help of other commands is the same.
        self.assertIn(f"`tintype remote add rome {self.url} --token-file FILE --dir desk`", refused["error"]["help"])

    def test_a_remote_keeps_a_token_and_a_password_to_itself(self):
        program, node = self.program, self.url
        (program.folder / "token").write_text(text_of(program, "token add shop --scope send"))
        proxy = self.enterContext(FakeNode(node=node))
        url, chain = proxy.address, program("status")["nodes"][0]["chain_id"]
        program(f"remote add rome http://me:p%40ss@{url} --token-file token --chain-id {chain} --dir app")
        self.assertTrue(program("query validators --dir app")["verified"])
        seen = {one.headers.get("authorization") for one in proxy.requests}
        self.assertEqual(seen, {f"Basic {base64.b64encode(b'me:p@ss').decode()}"})
        self.assertEqual(
            [remote["url"] for remote in program.read("app/remotes.json")["remotes"]],
            [f"http://{url}"],
        )
        self.assertEqual((program.folder / "app/credentials.json").stat().st_mode & 0o777, 0o600)
        self.assertEqual(
            program(f"query validators --dir app --node {node}", 3)["error"]["code"],
            "unauthorized",
        )
        program("remote remove rome --dir app")
        self.assertFalse((program.folder / "app/credentials.json").exists())
