"""The past survives every restore: in backups, and in the events of the command, API and clients."""

import json
import re
import shutil
import subprocess
from urllib.request import Request

from harness.program import HTTP, ROOT, TIMEOUT_SECONDS, eventually, request, stop
from harness.scene import PAYEE, Backup, Network, Scene, addresses, hurry

import tintype

FOLLOW_JS = """
import { Client } from '%s/node/clients/javascript/src/index.js';
const [url, options] = process.argv.slice(1);
try {
  for await (const { event, ...rest } of new Client(url).events(JSON.parse(options))) {
    console.log(JSON.stringify({ kind: event, alarm: rest.alarm, height: rest.height, ids: rest.transaction_ids }));
  }
} catch ({ code }) {
  console.log(JSON.stringify({ error: { code } }));
}
"""


class Chains(Scene):
    """The chain of `a` commits three payments, and ends while a fourth one waits. `b` continues it."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1}, snapshot_interval=20)
        net.start("a")
        cls.payments = net.payments("alice", 4)
        cls.blocks = [net.get("a", f"blocks/{net.commit('a', tx)}") for tx in cls.payments[:3]]
        with net.paused("a"):
            cls.copy("a/ledger", "early/ledger")
        cls.program.write("early/genesis.json", cls.program.read(net.genesis))
        cls.program.reach("a", net.height("a") + 2)
        cls.snapshot = net.take_snapshot("a")
        net.picture("a", cls.snapshot)
        cls.program(f"snapshot export {cls.snapshot} archive --dir a")
        # Without the absent validator, no further block is final.
        absent = tintype.ChangeValidator(tintype.SecretKey.create().public_key, 5)
        cls.program.reach("a", net.commit("a", net.sign("a", tintype.Approve(absent))) + 1)
        net.send("a", cls.payments[3:])
        net.kill("a")
        cls.ids = [tx.id for tx in cls.payments]
        cls.first = cls.continue_in("b", "a")["known_until"] + 1

    @classmethod
    def continue_in(cls, node, sources, options=None):
        """Restores into a new node with a key of its own, and starts it."""
        key = cls.program(f"init --dir {node} {options or addresses(cls.program, [node])[node]}")["public_key"]
        hurry(cls.program, node)
        report = cls.program(f"restore {sources} --dir {node} --label {node} --validator {node}={key}")
        cls.net.running[node] = cls.program.start_node(node)
        cls.program.reach(node, report["known_until"] + 2)
        return report

    def back_up(self, node, options=""):
        backup = Backup(self.program, f"of-{node} --dir {node} {options}")
        backup.reach("blocks", self.net.height(node))
        backup.kill()
        return f"of-{node}"

    def command(self, node, options):
        process = self.program.spawn(f"events --node {self.program.url(node)} {options}")
        self.addCleanup(stop, process)
        return ({"ids": line.get("transactions")} | line for line in map(json.loads, process.stdout))

    def javascript(self, node, **options):
        words = ["node", "--input-type=module", "-e", FOLLOW_JS % ROOT, self.program.url(node), json.dumps(options)]
        process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.addCleanup(stop, process)
        return map(json.loads, process.stdout)

    def python(self, node, **options):
        try:
            for event in tintype.Client(self.program.url(node)).events(**options):
                yield {"kind": "block", "height": event.height, "ids": event.transaction_ids}
        except tintype.Error as error:
            yield {"error": {"code": error.code}}

    def api(self, node, query, headers=()):
        message = Request(f"{self.program.url(node)}/v1/events?{query}", headers=dict(headers))
        stream = self.enterContext(HTTP.open(message, timeout=TIMEOUT_SECONDS))
        events = (json.loads(line[5:]) for line in stream if line.startswith(b"data:"))
        return ({"kind": event["event"], "ids": event.get("transaction_ids")} | event for event in events)

    def up_to(self, events, height):
        """The heights and the payments that a stream delivers, up to this height."""
        heights, ids = [], []
        for event in events:
            self.assertNotIn("error", event)
            self.assertNotEqual(event.get("alarm"), "blocks_undone")
            if event["kind"] == "block":
                heights.append(event["height"])
                ids += [id for id in event["ids"] if id in self.ids]
                if event["height"] >= height:
                    break
        return heights, ids

    def test_backups_alone_keep_the_first_chain_through_two_more_restores(self):
        self.net.snapshot_from("b", self.first + 1)
        node = "b"
        for successor, options in (("second", ""), ("third", "--keep 100")):
            place = self.back_up(node, options)
            self.net.stop(node)
            report = self.continue_in(successor, f"{place} --genesis {node}/genesis.json --require-complete")
            self.net.start(node)
            self.addCleanup(self.net.kill, successor)
            self.assert_has(report, past_blocks=report["known_until"])
            node = successor
        for id in self.ids:
            self.assert_has(self.query(f"tx {id}", node), status="committed")
        self.assert_has(self.program(f"backup verify {place} --dir second"), blocks_from=1, complete=True)
        min((self.program.folder / place / "older").iterdir()).unlink()
        self.program(f"backup verify {place} --dir second", 4)

    def test_a_backup_without_the_files_in_older_is_incomplete(self):
        self.net.snapshot_from("b", self.first + 1)
        place = self.back_up("b")
        folder, verify = self.program.folder / place, f"backup verify {place} --dir b"
        self.addCleanup(shutil.rmtree, folder)
        (folder / "older/record").unlink()
        self.assert_has(self.program(verify), blocks_from=1, complete=True)
        shutil.rmtree(folder / "older")
        for shown_by in ("the copy of the record", "the empty folder, as in a backup of 0.1.7"):
            with self.subTest(shown_by):
                self.assert_fails(verify, 4, "incomplete")
                self.assert_fails(f"restore {place} --dry-run --require-complete", 4, "incomplete")
                self.assert_has(self.program(f"{verify} --allow-incomplete"), complete=False)
                self.assert_has(self.rehearse(f"{place} b --require-complete"), complete=True)
            (folder / "older-record").unlink(missing_ok=True)
            (folder / "older").mkdir(exist_ok=True)
        self.back_up("b")
        self.assert_has(self.program(verify), blocks_from=1, complete=True)

    def test_a_hole_is_incomplete_until_a_source_fills_it(self):
        self.assert_refuses_loss("restore early archive --dry-run --dir unused")
        report = self.continue_in("holed", "early archive --allow-incomplete")
        self.assertRegex(" ".join(report["gaps"]), rf"\d+ to {self.snapshot},")
        self.addCleanup(self.net.kill, "holed")
        place = self.back_up("holed")
        line = f"backup verify {place} --dir holed"
        self.assert_refuses_loss(line)
        self.assert_has(self.program(f"{line} --allow-incomplete"), blocks_from=1, complete=False)
        self.assert_fails(f"restore {place} --dry-run", 4, "incomplete")
        report = self.rehearse(f"{place} --past a --require-complete")
        self.assert_has(report, past_blocks=report["known_until"])

    def test_events_have_the_old_blocks_and_what_the_restore_applied(self):
        end = self.first + 1
        for name, events in {
            "command": lambda: self.command("b", "--from 1 --dir b"),
            "api": lambda: self.api("b", "from=1"),
            "python": lambda: self.python("b", start=1),
            "javascript": lambda: self.javascript("b", **{"from": 1}),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.up_to(events(), end), (list(range(1, end + 1)), self.ids))
        heights = [block["height"] for block in self.blocks] + [self.first]
        matching = (one for one in self.command("b", f"--from 1 --account {PAYEE} --dir b") if one["ids"] != [])
        self.assertEqual(self.up_to(matching, self.first), (heights, self.ids))

    def test_running_followers_go_on_after_a_restore(self):
        options = addresses(self.program, ["any"])["any"]
        self.continue_in("before", "a", options)
        start = self.net.height("before")
        streams = [self.command("before", f"--from {start}"), self.javascript("before", **{"from": start})]
        streams.append(self.python("before", start=start))
        # A command that verifies takes the new genesis from its folder.
        genesis = self.program.folder / "reader/genesis.json"
        genesis.parent.mkdir()
        genesis.symlink_to("../before/genesis.json")
        verifying = self.command("before", f"--from {start} --dir reader")
        streams.append(one for one in verifying if one.get("verified") is not False)
        for events in streams:
            self.assertEqual(self.up_to(events, start)[0], [start])
        self.net.stop("before")
        genesis.unlink()
        genesis.symlink_to("../after/genesis.json")
        end = self.continue_in("after", "before", options)["known_until"] + 2
        self.addCleanup(self.net.kill, "after")
        for events in streams:
            self.assertEqual(self.up_to(events, end)[0], list(range(start + 1, end + 1)))

    def test_a_consumer_of_undone_blocks_is_told(self):
        kept, _, undone = self.blocks
        self.continue_in("back", f"a --to-height {kept['height']}")
        self.program.reach("back", undone["height"])
        # A second restore from a backup forgets nothing of this.
        self.continue_in("again", self.back_up("back"))
        self.addCleanup(self.net.kill, "back", "again")
        start = undone["height"] + 1
        for node in ("back", "again"):
            events = self.api(node, f"account={PAYEE}", [("Last-Event-ID", str(undone["height"]))])
            self.assertEqual(next(events).get("alarm"), "blocks_undone")
            self.assertEqual(next(self.javascript(node, **{"from": start})), {"error": {"code": "chain_went_back"}})
        # The old chain may have got further than the sources of its restore show.
        beyond = self.net.get("back", "past")["undone"][0]["to"] + 2
        self.program.reach("back", beyond)
        for node, height in (("back", start), ("again", start), ("back", beyond)):
            failure = self.program(f"events --from {height} --dir {node}", 4)
            self.assertEqual(failure["error"]["code"], "chain_went_back")
        first, position = re.findall(r"--(?:from|after) [^;]+", failure["error"]["help"])
        for advice, height in ((first, kept["height"] + 1), (position, beyond)):
            self.assert_has(next(self.command("back", f"{advice} --dir back")), height=height, verified=True)
        client = tintype.Client(self.program.url("back"))
        with self.assertRaisesRegex(tintype.Error, f"undid blocks {kept['height'] + 1} to.*chain_went_back") as raised:
            next(client.events(start=start))
        (advised,) = re.findall(r"`start=(\d+)`", raised.exception.help)
        self.assertEqual(next(client.events(start=int(advised))).height, kept["height"] + 1)

        new = self.net.get("back", f"blocks/{undone['height']}")
        far = undone | {"height": 10_000}
        for block, is_lost in ((kept, False), (new, False), (undone, True), (far, True)):
            after = {field: block[field] for field in ("height", "hash", "time")}
            position = "{height}:{hash}:{time}".format_map(after)
            streams = [self.command("back", f"--after {position}"), self.javascript("back", after=after)]
            streams.append(self.python("back", after=position))
            with self.subTest(position):
                if is_lost:
                    status, text = request(f"{self.program.url('back')}/v1/events?after={position}")
                    errors = [json.loads(text), *map(next, streams)]
                    self.assertEqual([status, *{one["error"]["code"] for one in errors}], [409, "chain_went_back"])
                    continue
                for events in (*streams, self.api("back", f"after={position}")):
                    self.assertEqual(self.up_to(events, 0), ([block["height"] + 1], []))

    def test_a_backup_has_metrics_and_a_probe(self):
        self.continue_in("watched", "a")
        address = f"127.0.0.1:{self.program.reserve_ports()}"
        backup = Backup(self.program, f"watched-backup --dir watched --http {address}")
        self.addCleanup(backup.kill)
        backup.reach("blocks", self.first + 1)

        def metrics():
            lines = request(f"http://{address}/metrics")[1].splitlines()
            return {name: int(value) for name, value in (line.split() for line in lines if line[0] != "#")}

        eventually("the backup is ready", lambda: request(f"http://{address}/ready")[0] == 200)
        self.assertGreater(metrics()["tintype_backup_height"], self.first)
        self.assert_has(metrics(), tintype_backup_missing_blocks=0)
        self.net.kill("watched")
        eventually("it is not ready", lambda: request(f"http://{address}/ready")[0] == 503)
        self.assert_has(metrics(), tintype_backup_ready=0)
        self.assertEqual(request(f"http://{address}/health")[0], 200)
        self.assert_fails(f"backup other --dir b --http {address}", 1, "port_taken")
