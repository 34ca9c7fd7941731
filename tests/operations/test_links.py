"""The links of hosts.py limit and count what passes them, and nothing else."""

import sys
import time
import unittest

from harness.hosts import network, second_site
from harness.program import eventually

FILE_BYTES, MBIT = 500_000, 8
# A limited link lets the first 32 KiB pass at once.
SECONDS_MIN = 8 * (FILE_BYTES - 32_768) / (MBIT * 1e6)


class Links(unittest.TestCase):
    def serve(self, server, client):
        (server.folder / "file").write_text("x" * FILE_BYTES)
        server.spawn([sys.executable, "-m", "http.server", "80"])
        eventually("the server answers", lambda: client.get(f"http://{server.client_address}/")[0] == 200)

    def test_each_kind_of_link_limits_and_counts_peers_but_not_clients(self):
        with network(["paris", "rome"], client_links=True) as (paris, rome):
            _, from_rome = second_site([rome])
            self.serve(rome, paris)
            for link in (rome.uplink, from_rome, paris.downlink):
                link.limit(MBIT)
                paris.get(f"http://{rome.client_address}/file")
                self.assertLess(link.sent_bytes(), FILE_BYTES / 10)
                begun = time.monotonic()
                paris.get(f"http://{rome.address}/file")
                self.assertGreater(time.monotonic() - begun, SECONDS_MIN)
                # Each 1,448 bytes have 66 bytes of headers.
                self.assertGreater(link.sent_bytes(), 1.04 * FILE_BYTES)
                link.limit(None)

    def test_a_host_boots_with_its_client_link(self):
        with network(["paris", "rome"], client_links=True) as (paris, rome):
            rome.kill()
            rome.boot()
            self.serve(rome, paris)
