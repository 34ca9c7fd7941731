"""Validates the files for Docker and Kubernetes, and runs chains with their start commands."""

import json
import shutil
import subprocess
import sys
import unittest
from dataclasses import replace
from typing import Any

import yaml
from hosts import network
from program import eventually
from services import DEPLOY, Image, Pod, await_backup, await_block, compose_service, empty_bucket
from stateful_set import MANIFEST, await_probe, begin_chain, stateful_set


def validate(module: str, *args: Any) -> None:
    done = subprocess.run([sys.executable, "-m", module, *args], capture_output=True, text=True)
    assert done.returncode == 0 and "WARN" not in done.stdout, done


class Docker(unittest.TestCase):
    def test_one_member_runs_the_image_and_one_the_compose_file(self) -> None:
        validate("check_jsonschema", "--builtin-schema", "vendor.compose-spec", DEPLOY / "compose.yaml")
        compose = yaml.safe_load((DEPLOY / "compose.yaml").read_text())
        with network(["paris", "rome"], {"rome": ["node"]}, own_system=True) as hosts:
            paris, rome = hosts
            image, env = Image(hosts), empty_bucket(rome)
            (rome.folder / ".env").write_text("".join(f"{name}={value}\n" for name, value in env.items()))
            nodes = [(paris, image.container()), (rome, compose_service(image, compose, "node", rome.folder))]
            validators = []
            for host, node in nodes:
                options = [f"--name={host.name}", "--http=0.0.0.0:26001", "--peer=/dns4/paris/tcp/26000"]
                identity = json.loads(replace(node, words=["tintype", "init", "--json", *options]).run(host))
                validators.append(f"{host.name}={identity['public_key']}")
            rome.run(["tintype", "genesis", *validators, "--snapshot-interval=2"])
            genesis = rome.folder / "genesis.json"
            for host, node in nodes:
                replace(node, words=["tee", "genesis.json"]).run(host, genesis.read_text())
                node.start(host)
            eventually("the container is healthy", lambda: rome.attempt(image.health_check).returncode == 0)
            await_block(hosts, 1)
            compose_service(image, compose, "backup", rome.folder).start(rome, "backup")
            await_backup(rome, env, genesis)


class Kubernetes(unittest.TestCase):
    def test_the_stateful_set_from_its_first_start_to_a_lost_volume(self) -> None:
        validate("kubernetes_validate", "--strict", MANIFEST)
        with stateful_set() as (pods, backup):
            begin_chain(pods)
            await_block([pod.host for pod in pods], 1)
            backup.start()
            for pod in pods:
                await_probe(pod, "livenessProbe")
                await_probe(pod, "readinessProbe")
                self.assertFalse((pod.volume("data") / "start-once").exists())
            await_backup(backup.host, backup.objects["tintype-backup"], "genesis.json")
            self.check_lost_volume(pods[3])

    def check_lost_volume(self, pod: Pod) -> None:
        pod.host.kill()
        shutil.rmtree(pod.volume("data"))
        (pod.host.folder / "node.log").unlink()
        pod.host.boot()
        pod.start()
        await_probe(pod, "readinessProbe")
        self.assertIn("the write-ahead log is missing", (pod.host.folder / "node.log").read_text())
