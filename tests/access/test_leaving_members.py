"""A validator that is replaced or removed also stops being a member."""

from harness.scene import Network, Scene

from tintype import SecretKey

LEAVING = ("signed", "repeated", "kept")


class OnHosts(Scene):
    """The chain is open, and its member list applies once it is closed. `a` and `b` must approve."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 50, "b": 50} | dict.fromkeys(LEAVING, 1))
        net.start("a", "b")
        cls.keys = {name: net.keys[name].public_key_bech32 for name in LEAVING}
        for key in cls.keys.values():
            for node in "ab":
                cls.program(f"tx member add {key} --dir {node}")

    def is_member(self, name):
        return self.net.keys[name].public_key in self.program("query members --dir b")["members"]

    def follow(self, command, options):
        return self.program(f"{command.removeprefix('tintype ')} {options}")

    def send(self, signed, exit_code=0):
        self.program.write("approval.json", signed)
        return self.program("tx send approval.json --dir b", exit_code)

    def test_signed_approvals_and_printed_commands_have_both_changes(self):
        line = f"tx validator replace signed {SecretKey.create().public_key_bech32} --dir a"
        tried = self.program(f"{line} --dry-run")
        self.assert_has(tried["member_removal"], approved_by=["a"], quorum=False)
        command = self.send(self.program(f"{line} --sign-only"))["approval"]["command"]
        self.assertIn(command, [change["command"] for change in self.program("query changes --dir b")["changes"]])
        nonce = self.program(f"query account {self.net.keys['b'].address} --dir b")["nonce"]
        offline = f"--dir b --sign-only --nonce {nonce} --last-valid 50000"
        refused = self.send(self.follow(command.replace(" --remove-member", ""), offline), 3)
        self.assertEqual(refused["error"]["code"], "still_member")
        self.assert_has(self.send(self.follow(command, offline))["member_removal"], quorum=True)
        self.assertFalse(self.is_member("signed"))

    def test_a_repeated_command_approves_what_is_left(self):
        line = f"tx validator replace repeated {SecretKey.create().public_key_bech32}"
        # Earlier releases send the same approval.
        self.program(f"{line} --keep-member --dir a")
        self.assert_has(self.program(f"{line} --dir b")["member_removal"], quorum=False)
        self.assertTrue(self.is_member("repeated"))
        self.program(f"{line} --dir a")
        self.assertFalse(self.is_member("repeated"))
        self.assert_fails(f"{line} --dir a", 3, "nothing_to_change")

    def test_a_removed_validator_stays_a_member_only_on_request(self):
        command = self.program("tx validator remove kept --keep-member --dir a")["approval"]["command"]
        self.follow(command, "--dir b")
        self.assertTrue(self.is_member("kept"))
        for node in "ab":
            self.program(f"tx validator remove {self.keys['kept']} --dir {node}")
        self.assertFalse(self.is_member("kept"))


class InATestnet(Scene):
    def test_a_stolen_key_reads_no_further_block(self):
        program = self.program
        program.start_testnet("--validators 1 --private")
        program("testnet add leaked --validator")
        program("testnet add fresh")
        old = program("keys show leaked")["public_key"]
        self.assertIn(b"is a validator", program.execute("tx member remove leaked --dry-run").stderr)
        self.assert_fails("tx validator remove fresh", 3, "nothing_to_change")
        replaced = program("tx validator replace leaked fresh")
        self.assert_has(replaced["member_removal"], quorum=True)
        self.assertNotIn(old, program("query members")["members"])
        height = program("tx transfer alice bob 1")["height"]
        self.assertLess(program.status("testnet/leaked")["height"], height)
