"""Runs what the files in node/deploy describe on a `Host`, in place of systemd, Docker and a kubelet.

Commands, users, variables, mounts and probes come from those files. The system is read-only for a
service, except for the folders that its file grants. Filters of system calls are not applied.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from harness.hosts import SYSTEM_FOLDERS, Host, Words
from harness.program import ROOT, binary, eventually

DEPLOY = ROOT / "node" / "deploy"
API = "http://127.0.0.1:26001"


@dataclass(frozen=True)
class Service:
    words: Words
    user: str
    group: str
    env: Mapping[str, str] = field(default_factory=dict)
    workdir: str = "/"
    # Source, target, and `ro` or `rw`.
    mounts: Sequence[tuple[str | Path, str, str]] = ()
    has_own_user_namespace: bool = False

    def confined(self, host: Host) -> list[str]:
        script = []
        for source, target, mode in self.mounts:
            create = "mkdir -p" if host.path(source).is_dir() else "touch"
            script += [f"mkdir -p {Path(target).parent}", f"{create} {target}"]
            script += [f"mount --bind -o {mode} {source} {target}"]
        # With `bind`, this changes only the mounts of the new namespace.
        script += [f"mount -o remount,bind,ro /{top}" for top in SYSTEM_FOLDERS]
        user = f"--reuid={self.user} --regid={self.group} --clear-groups --no-new-privs --bounding-set=-all"
        namespace = "unshare --map-current-user" if self.has_own_user_namespace else ""
        script += [f"cd {self.workdir}", f'exec setpriv {user} {namespace} "$@"']
        return ["unshare", "--mount", "sh", "-ec", "\n".join(script), "sh", *map(str, self.words)]

    def start(self, host: Host, log: str = "node") -> subprocess.Popen[str]:
        return host.spawn(self.confined(host), self.env, log)

    def run(self, host: Host, stdin: str = "") -> str:
        return host.run(self.confined(host), self.env, stdin)

    def attempt(self, host: Host) -> subprocess.CompletedProcess[str]:
        return host.attempt(self.confined(host), self.env)


def program_with_s3() -> Path:
    return binary("TINTYPE_S3", "../installed/bin/tintype")


def build_package(folder: Path, compression: str = "none", program: Path | None = None, deploy: Path = DEPLOY) -> Path:
    words = [deploy / "debian" / "build", folder, program or program_with_s3()]
    return Path(subprocess.check_output(words, env=os.environ | {"DEB_COMPRESS": compression}, text=True).strip())


def assignments(text: str) -> list[tuple[str, str]]:
    return re.findall(r"^(\w+)=(.*)$", text, re.MULTILINE)


def unit_settings(host: Host, name: str) -> dict[str, str]:
    return dict(assignments(host.path(f"/lib/systemd/system/{name}.service").read_text()))


def unit(host: Host, name: str) -> Service:
    """An installed unit. As systemd does, this creates its folders, and runs the units that it wants."""
    settings = unit_settings(host, name)
    for wanted in re.findall(r"(tintype\S*)\.service", settings.get("Wants", "")):
        service = unit(host, wanted)
        condition = command_of(unit_settings(host, wanted)["ExecCondition"], service.env)
        if replace(service, words=condition).attempt(host).returncode == 0:
            service.run(host)
    variables = assignments(host.path(settings["EnvironmentFile"].lstrip("-")).read_text())
    env = dict(assignments(settings.get("Environment", "")))
    env |= {variable: " ".join(shlex.split(value)) for variable, value in variables}
    user, mounts = settings["User"], []
    for kind, parent in (("StateDirectory", "/var/lib"), ("RuntimeDirectory", "/run")):
        if kind in settings:
            folder = f"{parent}/{settings[kind]}"
            host.run(["install", "-d", "-o", user, "-g", user, "-m", settings[f"{kind}Mode"], folder])
            mounts.append((folder, folder, "rw"))
    for source, target in (pair.split(":") for pair in settings.get("BindReadOnlyPaths", "").split()):
        mounts.append((source, target, "ro"))
    host.run(["install", "-d", "-m", "0", "/run/inaccessible"])
    for path in (path.lstrip("-") for path in settings.get("InaccessiblePaths", "").split()):
        if host.path(path).exists():
            mounts.append(("/run/inaccessible" if host.path(path).is_dir() else "/dev/null", path, "ro"))
    words = command_of(settings["ExecStart"], env)
    return Service(words, user, user, env, mounts=mounts, has_own_user_namespace="PrivateUsers" in settings)


def command_of(line: str, env: Mapping[str, str]) -> list[str]:
    words = []
    for word in line.split():
        if word.startswith("${"):
            words.append(env[word[2:-1]])
        else:
            words += env[word[1:]].split() if word.startswith("$") else [word]
    return words


class Image:
    """The last stage of the Dockerfile, run on hosts that stand for the base image and its packages."""

    def __init__(self, hosts: Sequence[Host]) -> None:
        build, _, final = (DEPLOY / "Dockerfile").read_text().replace("\\\n", "").rpartition("\nFROM ")
        assert "--features s3" in build
        self.steps = re.findall(r"^([A-Z]+) (.*)$", final, re.MULTILINE)
        self.last = dict(self.steps)
        self.health_check: list[str] = json.loads(self.last["HEALTHCHECK"].partition("CMD")[2])
        for host in hosts:
            for instruction, rest in self.steps:
                if instruction == "RUN" and "apt-get" not in rest:
                    host.run(["sh", "-ec", rest])
                if instruction == "COPY":
                    *_, source, target = rest.split()
                    shutil.copy(program_with_s3() if "--from" in rest else ROOT / source, host.path(target))

    def container(self, args: Sequence[str] | None = None, entrypoint: Sequence[str] | None = None) -> Service:
        """Its volumes are folders of the host's system, so they outlast the container."""
        if entrypoint is None:
            entrypoint, args = json.loads(self.last["ENTRYPOINT"]), args or json.loads(self.last["CMD"])
        user, group = self.last["USER"].split(":")
        env = dict(assignments("\n".join(rest for instruction, rest in self.steps if instruction == "ENV")))
        mounts = [(volume, volume, "rw") for volume in self.last["VOLUME"].split()]
        words = [*entrypoint, *(args or ())]
        return Service(words, user, group, env, self.last["WORKDIR"], mounts)


def compose_service(image: Image, compose: Any, name: str, project: Path) -> Service:
    """A service of a compose file in the folder `project`, which also gets the volumes."""
    service, variables = (compose["services"][name], dict(assignments((project / ".env").read_text())))

    def value(found: re.Match[str]) -> str:
        return variables[found[1]] if found[2] is None else variables.get(found[1], found[2])

    args = [re.sub(r"\$\{(\w+)(?::-([^}]*))?[^}]*}", value, word) for word in service["command"]]
    container = image.container(args, service.get("entrypoint"))
    # Docker gives a container the image's volumes, unless the service mounts others there.
    mounts = list(container.mounts)
    for volume, target, mode, *_ in (f"{entry}:rw".split(":") for entry in service.get("volumes", ())):
        (project / volume).mkdir(exist_ok=True)
        shutil.chown(project / volume, int(container.user), int(container.group))
        mounts.append((project / volume, target, mode))
    for config in service.get("configs", ()):
        mounts.append((project / compose["configs"][config["source"]]["file"], config["target"], "ro"))
    env = dict(container.env)
    for file in service.get("env_file", ()):
        env.update(assignments((project / file).read_text()))
    return replace(container, env=env, mounts=mounts)


@dataclass
class Pod:
    """A pod with the name of its host. `objects` has the data of ConfigMaps and Secrets by name."""

    host: Host
    image: Image
    workload: Any
    objects: Mapping[str, Mapping[str, str]]

    def __post_init__(self) -> None:
        self.spec = self.workload["spec"]["template"]["spec"]
        self.security = self.spec["securityContext"]

    def start(self) -> subprocess.Popen[str]:
        self._prepare_volumes()
        for container in self.spec.get("initContainers", ()):
            self._service(container).run(self.host)
        return self._service(self.spec["containers"][0]).start(self.host)

    def exec(self, words: Sequence[str]) -> str:
        return replace(self._service(self.spec["containers"][0]), words=words).run(self.host)

    def passes(self, probe: str) -> bool:
        container = self.spec["containers"][0]
        get = container[probe]["httpGet"]
        (port,) = (port["containerPort"] for port in container["ports"] if port["name"] == get["port"])
        return self.host.get(f"http://{self.host.address}:{port}{get['path']}")[0] == 200

    def volume(self, name: str) -> Path:
        return self.host.folder / "volumes" / name

    def _prepare_volumes(self) -> None:
        group = self.security.get("fsGroup", 0)
        for claim in self.workload["spec"].get("volumeClaimTemplates", ()):
            folder = self.volume(claim["metadata"]["name"])
            (folder / "lost+found").mkdir(parents=True, exist_ok=True)
            self.host.run(["sh", "-ec", f"chgrp -hR {group} {folder}; chmod -R g+rwX {folder}; chmod g+s {folder}"])
        for volume in self.spec["volumes"]:
            folder = self.volume(volume["name"])
            shutil.rmtree(folder, ignore_errors=True)
            (folder / "..data").mkdir(parents=True)
            if "emptyDir" in volume:
                folder.chmod(0o777)
                continue
            source = volume.get("secret") or volume["configMap"]
            files = self.objects[source.get("secretName") or source["name"]]
            if "items" in source:
                files = {item["path"]: files[item["key"]] for item in source["items"]}
            for name, content in files.items():
                file = folder / "..data" / name
                file.write_text(content)
                file.chmod(source.get("defaultMode", 0o644))
                shutil.chown(file, 0, group)
                (folder / name).symlink_to(f"..data/{name}")

    def _value(self, variable: Any) -> str:
        if "value" in variable:
            return str(variable["value"])
        if secret := variable["valueFrom"].get("secretKeyRef"):
            return self.objects[secret["name"]][secret["key"]]
        return {"metadata.name": self.host.name}[variable["valueFrom"]["fieldRef"]["fieldPath"]]

    def _service(self, container: Any) -> Service:
        base = self.image.container(container.get("args"), container.get("command"))
        env = dict(base.env)
        for variable in container.get("env", ()):
            env[variable["name"]] = self._value(variable)
        for source in container.get("envFrom", ()):
            env.update(self.objects[source["secretRef"]["name"]])

        def expand(text: str | Path) -> str:
            return re.sub(r"\$\((\w+)\)", lambda found: env[found[1]], str(text))

        mounts = [
            (
                self.volume(mount["name"]) / expand(mount.get("subPathExpr", "")),
                mount["mountPath"],
                "ro" if mount.get("readOnly") else "rw",
            )
            for mount in container["volumeMounts"]
        ]
        # The sources lie in /tmp, so a mount there comes last.
        mounts.sort(key=lambda mount: mount[1] == "/tmp")
        user, group = str(self.security["runAsUser"]), str(self.security["runAsGroup"])
        return Service([expand(word) for word in base.words], user, group, env, base.workdir, mounts)


def get(host: Host, path: str) -> tuple[int, str]:
    """Asks the host's node with its own token, whichever volume has that."""
    tokens = list(host.folder.rglob("api-token"))
    assert len(tokens) == 1, tokens
    return host.get(f"{API}/{path}", tokens[0].read_text().strip())


def status(host: Host) -> Any:
    return json.loads(get(host, "v1/status")[1])


def await_block(hosts: Sequence[Host], height: int) -> None:
    """Waits until all hosts have a final block of this height, and checks that it is the same."""

    def hash_at(host: Host) -> Any:
        def block() -> Any:
            code, text = get(host, f"v1/blocks/{height}")
            return code == 200 and json.loads(text)["hash"]

        return eventually(f"{host.name} has block {height}", block)

    assert len({hash_at(host) for host in hosts}) == 1


def empty_bucket(host: Host) -> dict[str, str]:
    """The variables for a backup to an S3 server on the host."""
    (host.folder / "s3" / "bucket").mkdir(parents=True)
    return {**host.serve_bucket(host.folder / "s3"), "TINTYPE_BACKUP_PLACE": "s3://bucket/chain"}


def await_backup(host: Host, env: Mapping[str, str], genesis: str | Path, height: int = 0) -> None:
    """Waits until the backup reaches this height without a gap."""
    verify: Words = ["tintype", "--json", "backup", "verify", env["TINTYPE_BACKUP_PLACE"], "--genesis", genesis]
    eventually("the backup can be restored", lambda: json.loads(host.run(verify, env))["to"] >= height)
