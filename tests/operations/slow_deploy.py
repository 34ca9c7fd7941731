"""Checks of node/deploy that take too long for the gate."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from harness.program import eventually
from services import API, await_block, build_package, status
from stateful_set import await_probe, begin_chain, stateful_set


class Slow(unittest.TestCase):
    def test_lintian_has_no_warning(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["lintian", "--fail-on", "error,warning", build_package(Path(folder), "gzip")], check=True)

    def test_a_rolling_update_goes_on_without_a_quorum_but_not_without_a_peer(self) -> None:
        with stateful_set() as (pods, _):
            begin_chain(pods)
            await_block([pod.host for pod in pods], 2)
            for pod in pods[1:]:
                pod.host.kill()
            updated = pods[3]
            updated.host.boot()
            updated.start()
            await_probe(updated, "readinessProbe")
            eventually("the chain stands still", lambda: updated.host.get(f"{API}/ready")[0] == 503)
            await_probe(updated, "readinessProbe")
            pods[0].host.kill()
            eventually("the pod is alone", lambda: status(updated.host)["peers"] == 0)
            self.assertFalse(updated.passes("readinessProbe"))
            self.assertTrue(updated.passes("livenessProbe"))
