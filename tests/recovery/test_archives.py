"""An archive has every transaction that waited, with its certified outcome, or says what it lacks."""

from harness.program import eventually
from harness.proxy import without_paths
from harness.scene import ACCOUNTS, LAST_VALID, PAY, PAYEE, Network, Scene, ids, outcomes

from tintype import CreateSpace, Put, TakeSnapshot, Transaction, Transfer
from tintype.operations import ReportWaiting

SMALL_BLOCKS = {"block_bytes_max": 8192, "transaction_bytes_max": 4096}
SMALL_PAGES = SMALL_BLOCKS | {"block_bytes_max": 32_768}


class Backlog(Scene):
    """Accounts compete for records, and each of two nodes has its own transaction for one nonce."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1, "b": 1}, **SMALL_BLOCKS)
        net.start("a", "b")
        writers = tuple(sorted(net.keys[name].address for name in ACCOUNTS))
        cls.program.reach("b", net.commit("a", net.sign("a", CreateSpace("claims", writers))))
        request = net.sign("a", TakeSnapshot())
        cls.claims = [
            net.sign(name, Put("claims", b"%d" % key, name.encode().ljust(1500), if_version=0))
            for key in range(60)
            for name in ACCOUNTS[key % 4 :] + ACCOUNTS[: key % 4]
        ]
        cls.rivals = [net.sign("alice", PAY), net.rival("alice", Transfer(PAYEE, 2))]
        net.stop("b")
        net.send("a", [request, *cls.claims, cls.rivals[0]])
        net.stop("a")
        net.start("b")
        net.send("b", [request, *cls.claims, cls.rivals[1]])
        net.start("a")
        cls.height = net.snapshot_from("a", 1)
        cls.root = net.picture("a", cls.height)["root"]
        cls.exports = []

        def export_until_drained():
            is_drained = not any(cls.program.status(node)["mempool"] for node in "ab")
            cls.exports.append(cls.program.run(f"snapshot export {cls.height} {len(cls.exports)}.tintype --dir a"))
            return is_drained

        eventually("the backlog has drained", export_until_drained)
        cls.waiting = net.waiting_at("a", cls.height, cls.claims + cls.rivals)
        assert len(cls.waiting) > 200
        for node in "ab":
            url = cls.program.url(node)
            cls.program(f"snapshot export {cls.height} {node}.tintype --node {url} --genesis {net.genesis}")

    def test_every_export_is_whole_while_the_backlog_drains(self):
        for code, export in self.exports:
            self.assert_has(export | {"exit": code}, exit=0, waiting=len(self.waiting), complete=True)
        for export in (self.exports[0][1], self.exports[len(self.exports) // 2][1]):
            self.assertEqual(set(outcomes(self.rehearse(f"{export['file']} --require-complete"))), self.waiting)

    def test_certified_outcomes_stay(self):
        restored = outcomes(self.rehearse("a.tintype"))
        for id in self.waiting & ids(self.claims):
            self.assertEqual(restored[id], "failed" if self.net.get("a", f"transactions/{id}")["code"] else "applied")
        report = self.restore("a.tintype", "new")
        self.assertEqual(sum(tx["certified"] for tx in report["transactions"]), len(self.waiting))
        self.assertEqual(*(self.query("space claims --all", folder)["records"] for folder in ("a", "new")))
        self.assertEqual(self.paid("new"), self.paid("a"))

    def test_the_exports_of_all_nodes_restore_to_one_state(self):
        reports = [self.rehearse(f"{node}.tintype") for node in "ab"]
        self.assertEqual(*map(outcomes, reports))
        self.assertEqual(*(report["recovered_root"] for report in reports))
        winner, loser = self.rivals if self.paid("a") == 1 else reversed(self.rivals)
        listed = {tx["id"]: tx for tx in reports[0]["transactions"]}
        self.assert_has(listed[winner.id], outcome="applied", certified=True)
        self.assert_has(listed[loser.id], outcome="inadmissible", replaced_by=winner.id)

    def test_a_node_that_cannot_send_whole_blocks_gives_no_export(self):
        with without_paths(self.program.url("a"), "^/v1/log/|/bodies") as url:
            line = f"snapshot export {self.height} older --node {url} --genesis {self.net.genesis}"
            self.assert_fails(line, 3, "not_found")

    def test_dropping_what_waited_gives_the_snapshot(self):
        report = self.rehearse("a.tintype --in-flight drop")
        self.assert_has(report["continues"], height=self.height, root=self.root)
        self.assert_has(report, carried=0)


class Limits(Scene):
    def test_over_16_mib_are_exported_hundreds_of_blocks_later_and_after_a_restart(self):
        net = self.network({"a": 1, "b": 1}, block_bytes_max=100_000, transaction_bytes_max=70_000)
        net.commit("a", net.sign("alice", CreateSpace("large")))
        # One fits into a block, so the last ones are decided over 256 blocks after the snapshot.
        sent = [net.sign("alice", TakeSnapshot())]
        sent += [net.sign("alice", Put("large", b"key", b"%04d" % n * 16_000)) for n in range(280)]
        with net.paused("b"):
            net.send("a", sent)
        height = net.snapshot_from("b", 1)
        for tx in sent[::20]:
            last = net.block_of("b", tx)
        waiting = net.waiting_at("b", height, sent)
        self.assertGreater(len(waiting) * 64_000, 16 << 20)
        net.stop("a", "b")
        net.start("b")
        self.program.reach("b", last)
        self.assert_has(self.program(f"snapshot export {height} large --dir b"), waiting=len(waiting), complete=True)
        self.assertEqual(outcomes(self.rehearse("large --require-complete")), dict.fromkeys(waiting, "applied"))

    def assert_reports_all_that_it_accepts(self, first, second, count, request_at=None, **parameters):
        net = self.network({first: 1, second: 1}, **parameters)
        sent = [net.sign("alice", TakeSnapshot() if request_at else PAY), *net.payments("alice", count)]
        self.program.reach(first, request_at or 1)
        with net.paused(second):
            answers = net.offer(first, sent)
        accepted = [tx for tx, answer in zip(sent, answers, strict=True) if answer["status"] == "pending"]
        height = net.snapshot_from(first, net.block_of(first, sent[0]))
        picture = net.picture(first, height)
        self.assert_has(picture, missing=[], complete=True)
        self.assertEqual(set(picture["waiting"]), net.waiting_at(first, height, accepted))
        self.assertTrue(picture["waiting"])
        self.assert_has(answers[len(accepted)], code="pool_full")

    def test_a_node_accepts_no_more_than_fits_into_its_pages(self):
        self.assert_reports_all_that_it_accepts("c", "d", 2500, request_at=1, **SMALL_PAGES)

    def test_a_node_accepts_no_more_than_fits_into_the_blocks_before_the_next_snapshot(self):
        self.assert_reports_all_that_it_accepts("e", "f", 1900, snapshot_interval=15, **SMALL_BLOCKS)

    def test_a_snapshot_requested_shortly_before_a_regular_one_has_all_reports(self):
        self.assert_reports_all_that_it_accepts("i", "j", 1900, request_at=7, snapshot_interval=15, **SMALL_BLOCKS)

    def test_every_command_warns_of_a_transaction_whose_body_nobody_has(self):
        # With slow empty blocks, the picture stays open for a minute.
        net = self.network({"g": 100, "faulty": 1}, idle_ms=2000, snapshot_interval=40)
        net.commit("g", net.sign("alice", PAY))
        net.kill("faulty")
        invented = "ab" * 32
        height = net.take_snapshot("g")
        report = ReportWaiting(height, 0, True, (invented,), (), ())
        net.send("g", [Transaction.sign(net.keys["faulty"], net.chain, 0, LAST_VALID, (report,))])
        self.assert_has(net.picture("g", height), complete=True)
        for line in (f"snapshot export {height} gap", "snapshot verify gap", "picture check gap"):
            self.assert_warns_incomplete(f"{line} --dir g")
        self.assert_warns_incomplete("restore gap --dry-run")
        self.assert_has(self.rehearse("gap"), unknown=[invented], missing=[])


class LostValidator(Scene):
    """The validator `c` accepts transactions, passes them on and dies. The others remove it."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 20, "b": 20, "c": 1}, snapshot_interval=15, **SMALL_BLOCKS)
        net.start("a", "b", "c")
        eventually("c has reported", lambda: net.picture("a", net.take_snapshot("a"))["complete"])
        sent = [net.sign("alice", TakeSnapshot()), *(net.sign("alice", *[PAY] * 60) for _ in range(60))]
        with net.paused("b"):
            net.send("c", sent)
            eventually("a has them", lambda: all(net.get("a", f"transactions/{tx.id}") for tx in sent))
            net.kill("c")
        cls.height = net.snapshot_from("a", net.block_of("a", sent[0]))
        cls.waiting = net.waiting_at("a", cls.height, sent)
        assert cls.waiting
        cls.shown = net.picture("a", cls.height)

    def test_pictures_count_what_the_export_has(self):
        export = self.program(f"snapshot export {self.height} archive --dir a")
        listed = {picture["height"]: picture["waiting"] for picture in self.program("picture list --dir a")["pictures"]}
        self.assertEqual([export["waiting"], len(self.shown["waiting"]), listed[self.height]], [len(self.waiting)] * 3)
        self.assertEqual(outcomes(self.rehearse("archive")), dict.fromkeys(self.waiting, "applied"))

    def test_pictures_are_complete_after_its_removal(self):
        self.assert_has(self.shown, missing=["c"], complete=False)
        self.net.set_power("c", 0, "ab", via="a")
        self.assert_has(self.net.picture("a", self.net.take_snapshot("a")), missing=[], complete=True)
