"""Commands follow changes of the validators, and a validator with an old folder signs nothing twice."""

from harness.scene import PAY, PAYEE, Backup, Network, Scene


class ChangedValidators(Scene):
    """Of the four validators of the genesis, only `a` is left."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, dict.fromkeys("abcd", 1) | dict.fromkeys("xyz", 0), snapshot_interval=40)
        validators = list("abcd")
        net.start(*validators, *"xyz")
        cls.payment = net.sign("alice", PAY)
        early = net.commit("a", cls.payment)
        for old, new in zip("bcd", "xyz", strict=True):
            net.set_power(new, 1, validators[:3], via="a")
            validators = [node for node in (*validators, new) if node != old]
            net.set_power(old, 0, validators, via="a")
            net.kill(old)
        keys = {validator["public_key"] for validator in net.get("a", "validators")["validators"]}
        assert keys == {net.keys[node].public_key for node in "axyz"}
        cls.height = net.take_snapshot("a")
        net.picture("a", cls.height)
        late = net.commit("a", net.sign("bob", PAY))
        blocks = [net.get("a", f"blocks/{height}") for height in (early, cls.height, late)]
        cls.trusted = ["--trust {height}:{hash}".format(**block) for block in blocks]
        cls.false = f"--trust {cls.height}:{blocks[0]['hash']}"
        cls.genesis, cls.node = f"--genesis {net.genesis}", f"--node {cls.program.url('a')}"

    def test_archives_verify_offline_with_what_their_export_trusted(self):
        for trust in (self.genesis, *self.trusted[:2]):
            with self.subTest(trust[:12]):
                export = self.program(f"snapshot export {self.height} archive --force {self.node} {trust}")
                self.assert_has(export, verified=True)
                self.assert_has(self.program(f"snapshot verify archive {trust}"), verified=True)
                self.assert_has(self.program(f"picture check archive {trust}"), ok=True, trusted=True)
                self.assert_has(self.rehearse(f"archive {trust}"), trusted=True)
        self.program(f"snapshot export {self.height} refused {self.node} {self.false}", 4)
        self.program(f"snapshot verify archive {self.false}", 4)
        self.program(f"restore archive --dry-run {self.false}", 4)

    def test_answers_verify_from_the_genesis_and_from_any_block(self):
        queries = (f"query account {PAYEE}", f"query tx {self.payment.id}")
        for line in (*queries, "picture list", f"picture show {self.height}"):
            with self.subTest(line[:13]):
                self.assert_has(self.program(f"{line} --dir a"), verified=True)
                for trust in self.trusted:
                    self.assert_has(self.program(f"{line} {self.node} {trust}"), verified=True)
                self.program(f"{line} --dir a {self.false}", 4)

    def test_a_backup_verifies_with_the_genesis(self):
        backup = Backup(self.program, f"backups {self.node} {self.genesis}")
        backup.reach("snapshot", self.height)
        backup.reach("blocks", self.height + 1)
        backup.kill()
        self.assert_has(self.program(f"backup verify backups {self.genesis}"), ok=True)
        self.assert_has(self.rehearse(f"backups {self.genesis}"), trusted=True)

    def test_an_old_copy_of_a_folder_signs_nothing_at_decided_heights(self):
        net = self.net
        net.stop("z")
        self.copy("z", "copy")
        net.start("z")
        for tx in net.payments("carol", 12):
            net.commit("z", tx)
        net.stop("z")
        # No peer can protect a copy at a height that is still open.
        decided = net.height("a") + 3
        for node in "axy":
            self.program.reach(node, decided)
        self.copy("copy", "z")
        net.start("z")
        self.program.reach("z", decided)
        with net.paused("y"):  # Blocks now need the vote of `z`.
            net.commit("a", net.sign("carol", PAY))
        self.program.assert_no_damage()

        net.kill(*"axyz")
        net.start(*"axyz")
        net.commit("a", net.sign("carol", PAY))
        self.program.assert_no_damage()
