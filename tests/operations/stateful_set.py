"""The pods of node/deploy/kubernetes.yaml, set up as docs/guide/deploying.md says."""

from collections.abc import Iterator
from contextlib import contextmanager

import yaml
from harness.hosts import network
from harness.program import eventually
from harness.runbooks import Section, replaced
from services import DEPLOY, Image, Pod, assignments, empty_bucket, status

MANIFEST = DEPLOY / "kubernetes.yaml"


@contextmanager
def stateful_set() -> Iterator[tuple[list[Pod], Pod]]:
    """The pods of the nodes and of the backup, not yet started. The last one's host has genesis.json."""
    found = {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(MANIFEST.read_text())}
    workload = found["StatefulSet", "tintype"]
    service = workload["spec"]["serviceName"]
    # These hosts start and find each other before any is ready. Pods do so only with these settings.
    assert workload["spec"]["podManagementPolicy"] == "Parallel"
    assert found["Service", service]["spec"]["publishNotReadyAddresses"]
    names = [f"tintype-{number}" for number in range(workload["spec"]["replicas"])]
    aliases = {name: [f"{name}.{service}"] for name in names}
    aliases[names[0]].append(found["Service", "tintype-api"]["metadata"]["name"])

    with network([*names, "backup"], aliases, own_system=True) as (*hosts, admin):
        image = Image([*hosts, admin])
        bucket, env = empty_bucket(admin), admin.folder / "node/deploy/.env"
        env.parent.mkdir(parents=True)
        script = [line for line in Section("guide/deploying.md#kubernetes").script("for") if "kubectl" not in line]
        admin.run(
            ["sh", "-ec", replaced("\n".join(script), {"tintype genesis": "tintype genesis --snapshot-interval=2"})]
        )
        tls = {name: (admin.folder / name).read_text() for name in ("tls.crt", "tls.key")}
        objects = {
            "tintype-settings": found["ConfigMap", "tintype-settings"]["data"],
            "tintype-keys": {name: (admin.folder / name / "key").read_text() for name in names},
            "tintype-genesis": {"genesis.json": (admin.folder / "genesis.json").read_text()},
            "tintype-backup": bucket | dict(assignments(env.read_text())),
            "tintype-tls": tls | {"ca.crt": tls["tls.crt"]},
        }
        backup = Pod(admin, image, found["Deployment", "tintype-backup"], objects)
        yield [Pod(host, image, workload, objects) for host in hosts], backup


def await_probe(pod: Pod, probe: str) -> None:
    eventually(f"{pod.host.name} passes its {probe}", lambda: pod.passes(probe))


def begin_chain(pods: list[Pod]) -> None:
    """Starts the pods, tells each that its key has never signed, and starts them again."""
    processes = [pod.start() for pod in pods]
    for pod, process in zip(pods, processes, strict=True):
        await_probe(pod, "startupProbe")
        assert not status(pod.host)["voting"], "a fresh volume does not know what its key has signed"
        assert not pod.passes("readinessProbe")
        pod.exec(["sh", "-c", "echo --vote-from 1 >start-once"])
        assert pod.host.stop(process) == 0
    for pod in pods:
        pod.start()


class Cluster:
    """When Kubernetes creates and deletes the pods of a manifest, without any process.

    It follows `updateStatefulSet` of the StatefulSet controller without the feature gate
    MaxUnavailableStatefulSet, and the API server's rules for an eviction.
    """

    def __init__(self, manifest: str) -> None:
        found = {item["kind"]: item.get("spec") for item in yaml.safe_load_all(manifest)}
        self.spec, self.budget = found["StatefulSet"], found["PodDisruptionBudget"]
        self.ordinals = range(self.spec["replicas"])
        self.revision = 1
        # The revision of each pod that exists.
        self.pods: dict[int, int] = {}
        self.ready: set[int] = set()
        # Pods whose host is down, and pods that stay down until they are created again.
        self.cut_off: set[int] = set()
        self.stuck: set[int] = set()
        self.deleted: list[int] = []
        self.down_max = 0

    def tick(self) -> None:
        """The probes run, and then the controller. A node needs a peer to be ready."""
        running = self.pods.keys() - self.cut_off - self.stuck
        self.ready = running if len(running) > 1 else set()
        for ordinal in self.ordinals:
            self.pods.setdefault(ordinal, self.revision)
            if ordinal not in self.ready and self.spec.get("podManagementPolicy") != "Parallel":
                return
        if self.spec["updateStrategy"]["type"] == "OnDelete":
            return
        for ordinal in reversed(self.ordinals):
            if self.pods[ordinal] != self.revision:
                self._delete(ordinal)
            # It waits only for the pods that it has updated, not for those with lower ordinals.
            if ordinal not in self.ready:
                return

    def down(self) -> int:
        return len(self.ordinals) - len(self.ready)

    def evict(self, ordinal: int) -> bool:
        is_free = ordinal not in self.ready and self.budget.get("unhealthyPodEvictionPolicy") == "AlwaysAllow"
        is_allowed = is_free or self.down() + (ordinal in self.ready) <= self.budget["maxUnavailable"]
        if is_allowed:
            self._delete(ordinal)
        return bool(is_allowed)

    def _delete(self, ordinal: int) -> None:
        del self.pods[ordinal]
        self.ready.discard(ordinal)
        self.stuck.discard(ordinal)
        self.deleted.append(ordinal)
        self.down_max = max(self.down_max, self.down())
