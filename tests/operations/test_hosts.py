"""The hosts of hosts.py reach each other, keep their files, and leave nothing on the machine."""

import sys
import unittest
from pathlib import Path

from harness.hosts import network
from harness.program import eventually


class Hosts(unittest.TestCase):
    def test_a_killed_host_is_silent_and_boots_with_its_files(self) -> None:
        serve = [sys.executable, "-m", "http.server", "--bind", "::", "80"]
        with network(["paris", "rome"], {"rome": ["rome.example"]}) as (paris, rome):
            rome.run(["sh", "-c", "hostname >name; touch /run/of-rome"])
            self.assertTrue(rome.path("/run/of-rome").exists())
            self.assertFalse(paris.path("/run/of-rome").exists() or Path("/run/of-rome").exists())
            server = rome.spawn(serve)
            eventually("rome answers", lambda: paris.get("http://rome.example/name") == (200, "rome\n"))
            rome.kill()
            self.assertIsNotNone(server.poll())
            rome.boot()
            server = rome.spawn(serve)
            eventually("rome is back", lambda: paris.get(f"http://[{rome.address6}]/name") == (200, "rome\n"))
        self.assertIsNotNone(server.poll())
        self.assertFalse(rome.folder.exists())
