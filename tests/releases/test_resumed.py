"""Today's binary continues the killed testnet of every release, with its follower, pruning and backup."""

from harness import fixtures
from harness.program import eventually, stop
from test_data import Recorded, aged, for_each_release


class NextDay(Recorded):
    @for_each_release
    def test_killed_testnet(self, program, expected):
        # 1807688 had no programs, fees, pruning or backups.
        has_all_parts = "backup" in expected
        # The other nodes start as they were killed. This one must keep its waiting transactions for a second start.
        with self.alone("testnet/node0"):
            program.reach("testnet/node0", expected["killed"][0]["height"])
        program("testnet --detach")
        backup = program.spawn("backup backups --every 10") if has_all_parts else None
        for id in expected["waiting"]:
            self.assert_commits(id)
        if has_all_parts:
            self.assertEqual(program("program query counter count")["result"], 32)
        self.assert_goes_on()
        self.assert_contents(expected["snapshot"])
        for line, answer in expected.get("program", {}).items():
            self.assert_same(answer, program(line), line)
        # It was signed before the switch.
        self.assertEqual(program("tx send signed.json")["status"], "committed")
        # A node distrusts the validators that it knew more than 14 days ago.
        if self.DAYS > 14:
            program("testnet stop node5")
            program.start_node("testnet/node5", "--trust {height}:{hash}".format(**program("query block latest")))
        height = program("snapshot take")["height"]
        self.assert_follower_reaches(height)
        if backup:
            self.assert_backup_reaches(backup, height)
            node, earliest = expected["pruned"]["node"], expected["pruned"]["earliest_block"]
            eventually("it prunes further", lambda: program.status(node)["earliest_block"] > earliest)
        for index in range(1, 5):
            self.assertTrue(program(f"verify ledger node{index}")["ok"])

    def assert_follower_reaches(self, height):
        self.program.reach("testnet/node5", height)
        full, partial = (self.program(f"query space notes --all --node {name}") for name in ("node0", "node5"))
        self.assertEqual(partial["records"], full["records"])

    def assert_backup_reaches(self, backup, height):
        program, line = self.program, f"backup verify backups {fixtures.GENESIS}"
        eventually("the backup continues", lambda: program(line)["to"] >= height)
        stop(backup)
        self.assertLessEqual(program(line)["from"], self.expected["backup"]["from"])
        restored = program(f"restore backups --dir new --to-height {height} {fixtures.GENESIS} --dry-run")
        self.assertEqual(restored["continues"]["root"], program(f"query block {height}")["state_root"])


class NextYear(NextDay):
    DAYS = 366

    def choose(self, found):
        return [aged(found)]
