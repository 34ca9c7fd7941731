"""Validators on links of 10 Mbit/s take an import, serve other accounts meanwhile, and let a node join.

The test compares heights and bytes, and no times. `just benchmark links` measures those.
"""

import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import ROW_BYTES, cluster, random_rows
from harness.hosts import second_site
from harness.program import binary, eventually

MBIT = 10
# The first validator's uplink needs 7 s for them.
ROWS = 3000
# With one peer, the uplink needs 10 s for these.
SLOW_MBIT, SLOW_ROWS = 1, 1200
# The traffic divided by the minimum, in which each byte reaches each node once. The bound leaves room
# for headers, votes and reports, but not for a second copy.
OVERHEAD_MAX = 2


class LimitedLinks(unittest.TestCase):
    def test_an_import_leaves_room_for_payments_a_picture_and_a_new_node(self):
        with cluster(binary(), newcomers=1) as nodes:
            nodes.start_validators(uplink_mbit=MBIT)
            self.import_beside_payments(nodes)
            self.join(nodes)

    def test_a_saturated_link_is_a_notice_while_it_lasts(self):
        with cluster(binary(), validators=2) as nodes, ThreadPoolExecutor() as pool:
            nodes.start_validators(uplink_mbit=SLOW_MBIT)
            sender = nodes.validators[0]
            importing = pool.submit(nodes.import_rows, random_rows(SLOW_ROWS))

            eventually("a link is saturated", lambda: nodes.status()["notices"])
            # The command must succeed.
            self.assertIn("saturated link", nodes("status")["nodes"][0]["notices"][0])
            self.assertEqual(nodes.status()["problems"], [])
            _, metrics = nodes.client.get(nodes.url(sender) + "/metrics")
            self.assertRegex(metrics, r"(?m)^tintype_links_saturated 1$")
            sender.uplink.limit(None)
            self.assertEqual(importing.result()["done"], SLOW_ROWS)
            eventually("the notice is gone", lambda: not nodes.status()["notices"])

    def test_a_partition_in_the_kernel_stalls_the_chain_until_it_ends(self):
        with cluster(binary(), validators=2) as nodes:
            links = second_site(nodes.validators[1:])
            nodes.start_validators(uplink_mbit=None)
            for link in links:
                link.cut()
            sent = nodes("tx transfer bob alice 1 --no-wait")
            eventually("the chain is stalled", lambda: nodes.status()["stands_still_seconds"])
            self.assertEqual(nodes.get(f"/v1/transactions/{sent['id']}")["status"], "pending")
            self.assertIsNone(nodes.status()["faults"])
            for link in links:
                link.limit(None)
            eventually(
                "the other site has committed the payment",
                lambda: nodes.get(f"/v1/transactions/{sent['id']}", nodes.validators[1])["status"] == "committed",
            )
            self.assertTrue(nodes("verify roots", nodes.validators)["agree"])

    def test_a_validator_that_is_cut_off_is_not_told_to_restore(self):
        with cluster(binary()) as nodes:
            nodes.start_validators(uplink_mbit=None)
            alone = nodes.validators[3]
            program = alone.program(binary())
            eventually("it knows the other APIs", lambda: len(program("status --dir node")["nodes"]) == 4)
            alone.uplink.cut()
            alone.downlink.cut()
            eventually("by itself it suspects a stall", lambda: "restore" in str(nodes.status(alone)["remedies"]))
            for command in ("status", "status --ready", "doctor"):
                remedies = program.run(f"{command} --dir node")[1]["remedies"]
                self.assertEqual(remedies[0]["kind"], "reconnect", command)
                self.assertNotIn("restore", [remedy["kind"] for remedy in remedies], command)

    def import_beside_payments(self, nodes):
        rows = random_rows(ROWS)
        minimum = ROWS * ROW_BYTES * (len(nodes.validators) - 1)
        before = nodes.sent_bytes()
        with ThreadPoolExecutor() as pool:
            importing = pool.submit(nodes.import_rows, rows)
            eventually("the import has begun", lambda: importing.done() or nodes.sent_bytes() - before > minimum / 20)
            snapshot = pool.submit(nodes, "snapshot take --from carol")
            payments = [nodes("tx transfer bob alice 1") for _ in range(2)]
            report = importing.result()
            sent = nodes.sent_bytes() - before
        self.assertEqual(report["done"], ROWS)
        self.assertTrue(nodes.records() == rows, "the chain lacks rows, or has other values")
        self.assertLess(sent / minimum, OVERHEAD_MAX, f"the validators sent {sent:,} bytes")
        last_height = max(row["height"] for row in report["results"])
        self.assertLess(payments[0]["height"], last_height, "a payment waited for the import")
        height = snapshot.result()["height"]
        eventually("the picture has the reports of all validators", lambda: nodes.has_all_reports(height))

    def join(self, nodes):
        [newcomer] = nodes.newcomers
        snapshot = nodes("snapshot take --from carol")
        self.assertGreater(snapshot["bytes"], ROWS * ROW_BYTES)
        # The newcomer could otherwise choose the older snapshot, which lacks most rows.
        for host in nodes.validators:
            eventually(
                f"{host.name} has the snapshot",
                lambda host=host: (nodes.status(host)["snapshot"] or {}).get("height", 0) >= snapshot["height"],
            )
        newcomer.uplink.limit(MBIT)
        newcomer.downlink.limit(MBIT)
        nodes.start(newcomer)
        eventually("the newcomer follows the chain", lambda: nodes.status(newcomer)["ready"])
        received = newcomer.downlink.sent_bytes()
        self.assertEqual(nodes.status(newcomer)["origin"]["from"], "snapshot")
        # Chunks travel compressed, and base64 has six bits in a byte.
        minimum = ROWS * ROW_BYTES * 6 / 8
        self.assertLess(received / minimum, OVERHEAD_MAX, f"the newcomer received {received:,} bytes")
        roots = nodes("verify roots", [*nodes.validators, newcomer])
        self.assertTrue(roots["agree"], roots)
        self.assertEqual([node["root"] for node in roots["nodes"]], 5 * [roots["root"]])
