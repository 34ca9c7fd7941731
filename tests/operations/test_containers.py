"""Validates the files for Docker and Kubernetes, and runs chains with their start commands."""

import json
import re
import shutil
import subprocess
import sys
import unittest
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import yaml
from harness.hosts import network
from harness.program import eventually
from services import API, DEPLOY, Image, Pod, await_backup, await_block, compose_service, empty_bucket, status
from stateful_set import MANIFEST, Cluster, await_probe, begin_chain, stateful_set


def validate(module: str, *args: Any) -> None:
    done = subprocess.run([sys.executable, "-m", module, *args], capture_output=True, text=True)
    assert done.returncode == 0 and "WARN" not in done.stdout, done


def check_scratch(run: Callable[[list[str]], str]) -> None:
    """Without TMPDIR, a state spills to /var/tmp, and blocks to /tmp, which may be in memory."""
    assert run(["sh", "-ec", 'mktemp -p "${TMPDIR:-/var/tmp}" >&2; mktemp']).startswith("/var/tmp/")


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
                validators.append(f"{host.name}={identity['public_key_text']}")
            rome.run(["tintype", "genesis", *validators, "--snapshot-interval=2"])
            genesis = rome.folder / "genesis.json"
            for host, node in nodes:
                replace(node, words=["tee", "genesis.json"]).run(host, genesis.read_text())
                node.start(host)
            eventually("the container is healthy", lambda: rome.attempt(image.health_check).returncode == 0)
            await_block(hosts, 1)
            compose_service(image, compose, "backup-folder", rome.folder).run(rome)
            backup = compose_service(image, compose, "backup", rome.folder)
            backup.start(rome, "backup")
            await_backup(rome, env, genesis)
            for host, service in [*nodes, (rome, backup)]:
                check_scratch(lambda words, host=host, service=service: replace(service, words=words).run(host))


class Kubernetes(unittest.TestCase):
    def test_the_stateful_set_from_its_first_start_to_a_restore(self) -> None:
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
            for pod in (pods[0], backup):
                check_scratch(pod.exec)
            self.assertEqual(backup.exec(["ls", "/etc/tintype/tls"]), "ca.crt\n")
            nodes = json.loads(pods[0].exec(["tintype", "status", "--wait=60", "--json"]))["nodes"]
            self.assertEqual(len(nodes), len(pods), nodes)
            self.check_lost_volume(pods[3])
            token = backup.objects["tintype-backup"]["TINTYPE_TOKEN"]
            self.assertEqual(pods[3].host.get(f"{API}/v1/status", token)[0], 200)
            self.check_restore(pods, backup)

    def test_memory_is_limited_and_holds_no_scratch_files(self) -> None:
        items = yaml.safe_load_all(MANIFEST.read_text())
        for pod in (item["spec"]["template"]["spec"] for item in items if "template" in item.get("spec", ())):
            for container in pod["containers"]:
                self.assertIn("memory", container["resources"].get("limits", ()), container["name"])
            self.assertFalse([volume for volume in pod["volumes"] if "medium" in volume.get("emptyDir", ())])

    def check_lost_volume(self, pod: Pod) -> None:
        pod.host.kill()
        shutil.rmtree(pod.volume("data"))
        (pod.host.folder / "node.log").unlink()
        pod.host.boot()
        pod.start()
        await_probe(pod, "readinessProbe")
        self.assertIn("the write-ahead log is missing", (pod.host.folder / "node.log").read_text())

    def check_restore(self, pods: list[Pod], backup: Pod) -> None:
        """Two volumes are left."""
        admin, old = backup.host, status(pods[0].host)
        for pod in pods:
            pod.host.kill()
        sources = [pod.volume("data") for pod in pods[:2]]
        words = ["tintype", "restore", *sources, "--genesis=genesis.json", "--label=outage-1"]
        for one in json.loads((admin.folder / "genesis.json").read_text())["validators"]:
            words.append(f"--validator={one['name']}={one['public_key']}")
        for name in (pod.host.name for pod in pods):
            admin.run([*words, f"--key={name}/key", f"--dir=new-{name}"])
        backup.objects["tintype-genesis"]["genesis.json"] = (admin.folder / "new-tintype-0/genesis.json").read_text()
        for pod in pods:
            shutil.rmtree(pod.volume("data"))
            shutil.copytree(admin.folder / f"new-{pod.host.name}", pod.volume("data"))
            admin.run(["chown", "-R", "10001", pod.volume("data")])
            pod.host.boot()
            pod.start()
        await_block([pod.host for pod in pods], old["height"])
        new = status(pods[3].host)
        self.assertNotEqual(new["chain_id"], old["chain_id"])
        await_block([pod.host for pod in pods], new["height"] + 2)


class RollingRestart(unittest.TestCase):
    # The test answers for kubectl, and time passes in its cluster while the script sleeps.
    SHELL = """
        exec 3<&0 4>&1 >&2
        ask() { echo "$*" >&4; read -r status answer <&3; echo "$answer"; return "$status"; }
        kubectl() { ask "$@"; }
        sleep() { ask sleep; }
        . "$0"
    """
    TICKS = 12

    def setUp(self) -> None:
        self.cluster = Cluster(MANIFEST.read_text())
        self.pass_time()

    def pass_time(self) -> None:
        for _ in range(self.TICKS):
            self.cluster.tick()

    def answer(self, line: str) -> str:
        cluster = self.cluster
        if line.startswith("get pods"):
            return "0 " + " ".join(f"chain/pods/tintype-{ordinal}" for ordinal in cluster.pods)
        if found := re.match(r"create --raw /api/v1/namespaces/chain/pods/tintype-(\d)/eviction", line):
            return "0" if cluster.evict(int(found[1])) else "1 it would violate the pod's disruption budget"
        if line.startswith("wait poddisruptionbudget/tintype"):
            cluster.cut_off.clear()
            self.pass_time()
            return str(cluster.down())
        self.assertEqual(line, "sleep")
        cluster.tick()
        return "0"

    def restart_pods(self) -> None:
        """A host that is down comes back after a while."""
        words = ["sh", "-c", self.SHELL, DEPLOY / "restart-pods"]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
        with subprocess.Popen(words, text=True, **pipes) as script:
            for count, line in enumerate(script.stdout):
                self.assertLess(count, 100, "the script does not end")
                if count == 2 * self.TICKS:
                    self.cluster.cut_off.clear()
                print(self.answer(line.strip()), file=script.stdin, flush=True)
        self.assertEqual(script.returncode, 0)

    def test_all_pods_become_ready_at_the_first_start(self) -> None:
        self.assertEqual(self.cluster.down(), 0)

    def test_a_new_template_takes_no_second_validator_down(self) -> None:
        self.cluster.cut_off.add(0)
        self.cluster.revision += 1
        self.pass_time()
        self.assertLessEqual(self.cluster.down_max, 1)

    def test_the_script_restarts_each_pod_once_and_takes_no_second_one_down(self) -> None:
        for trouble, ordinal in [("cut_off", None), *((kind, n) for kind in ("cut_off", "stuck") for n in range(4))]:
            with self.subTest(trouble, pod=ordinal):
                self.setUp()
                cluster = self.cluster
                getattr(cluster, trouble).update({ordinal} - {None})
                cluster.revision += 1
                cluster.tick()
                self.restart_pods()
                self.assertEqual((sorted(cluster.deleted), cluster.down_max), ([0, 1, 2, 3], 1))
                self.assertEqual(set(cluster.pods.values()), {cluster.revision})
