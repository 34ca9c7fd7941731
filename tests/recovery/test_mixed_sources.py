"""Sources of several chains, and folders of archives."""

from harness.scene import PAY, Backup, Network, Scene


class MixedSources(Scene):
    """Two exports of one chain."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1}, snapshot_interval=40)
        net.start("a")
        net.commit("a", net.sign("alice", PAY))
        (cls.program.folder / "exports").mkdir()
        cls.heights = []
        for _ in range(2):
            height = net.take_snapshot("a")
            net.picture("a", height)
            cls.program(f"snapshot export {height} exports/{height}.tintype --dir a")
            cls.heights.append(height)
        net.kill("a")

    def cut_export(self, height):
        file = self.copy("exports", "damaged") / f"{height}.tintype"
        file.write_bytes(file.read_bytes()[:900])

    def test_verify_reads_every_archive_of_a_folder(self):
        self.assert_has(self.program("backup verify exports --dir a"), ok=True)
        self.cut_export(self.heights[0])
        self.program("backup verify damaged --dir a", 4)

    def test_a_damaged_archive_hides_no_other_source(self):
        self.cut_export(self.heights[1])
        self.assert_fails("restore damaged --dry-run", 4, "incomplete")
        self.assert_has(self.rehearse(f"damaged --to-height {self.heights[0]}"), snapshot_height=self.heights[0])
        self.assert_has(self.rehearse("damaged a"), recovered_root=self.rehearse("a")["recovered_root"])

    def test_the_backup_of_a_restored_chain_and_the_old_sources_have_the_whole_past(self):
        net = self.network({"c": 1, "d": 1})
        committed, waiting = net.sign("alice", PAY), net.sign("alice", PAY)
        net.commit("c", committed)
        net.kill("d")
        net.send("c", [waiting])
        net.kill("c")
        first = self.restore("c", "first")["known_until"] + 1
        backup = Backup(self.program, "backups --keep 1 --dir first")
        backup.reach("blocks", first + 1)
        backup.kill()
        self.assert_has(self.program("backup verify backups --dir first"), complete=True)
        self.assert_fails("restore backups c --dry-run", 4, "other_chain")
        self.assertIn(self.program.run("restore backups --past a --dry-run")[0], (3, 4))
        self.assert_has(self.restore("backups --past c", "second"), complete=True)
        for tx in (committed, waiting):
            self.assert_has(self.query(f"tx {tx.id}", "second"), status="committed")
