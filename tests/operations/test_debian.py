"""Installs the Debian package on two hosts, runs a chain with its units, and purges it again."""

import json
import unittest
from dataclasses import replace

from harness.hosts import Host, network
from harness.program import eventually
from services import API, await_backup, await_block, build_package, empty_bucket, status, unit, unit_settings

DIR = "/var/lib/tintype"
# Triggers would index all man pages of the machine.
DPKG = ["dpkg", "--no-triggers", "--force-unsafe-io"]
AS_TINTYPE = ["runuser", "-u", "tintype", "--"]
BOTH_FAMILIES = ["--listen=/ip4/0.0.0.0/tcp/26000", "--listen=/ip6/::/tcp/26000"]


def init(host: Host, options: list[str]) -> str:
    identity = json.loads(host.run([*AS_TINTYPE, "tintype", "--json", "init", "--dir", DIR, *options]))
    return f"{host.name}={identity['public_key_text']}"


class Package(unittest.TestCase):
    def test_from_installing_to_purging(self) -> None:
        with network(["paris", "rome"], own_system=True) as hosts:
            paris, rome = hosts
            package = build_package(paris.folder)
            for host in hosts:
                host.run([*DPKG, "--install", package])
            self.check_files(paris)
            self.check_lasting_failures_do_not_restart(paris)

            # Each order of the two families. Only IPv6 connects the hosts.
            validators = [
                init(paris, ["--name=paris", *BOTH_FAMILIES]),
                init(rome, ["--name=rome", *reversed(BOTH_FAMILIES), f"--peer=/ip6/{paris.address6}/tcp/26000"]),
            ]
            paris.run(["tintype", "genesis", *validators, "--snapshot-interval=2"])
            genesis = paris.folder / "genesis.json"
            for host in hosts:
                host.run(["install", "-m", "644", genesis, DIR])
            # As `LoadCredential=` provides a key.
            credential = "/run/credentials/tintype.service/key"
            rome.run(["install", "-D", "-m", "440", "-g", "tintype", f"{DIR}/key", credential])
            rome.run(["ln", "-sf", credential, f"{DIR}/key"])
            node = unit(paris, "tintype").start(paris)
            unit(rome, "tintype").start(rome)
            await_block(hosts, 1)
            eventually("paris is ready", lambda: paris.get(f"{API}/ready")[0] == 200)

            env = empty_bucket(paris)
            with paris.path("/etc/default/tintype-backup").open("a") as settings:
                settings.writelines(f"{name}={value}\n" for name, value in env.items())
            backup = unit(paris, "tintype-backup").start(paris, "backup")
            await_backup(paris, env, genesis)
            self.check_backup_reads_no_secret(paris)

            paris.run([*DPKG, "--install", package])
            self.assertIn("s3://", paris.path("/etc/default/tintype-backup").read_text())
            self.assertTrue(status(paris)["voting"])
            self.assertIn(str(paris.stop(backup)), ["0", unit_settings(paris, "tintype-backup")["SuccessExitStatus"]])
            self.assertEqual(paris.stop(node), 0)
            self.check_purge(paris)

    def check_files(self, host: Host) -> None:
        for file in ["man/man1/tintype-node.1.gz", "bash-completion/completions/tintype"]:
            self.assertTrue(host.path(f"/usr/share/{file}").is_file(), file)
        self.assertEqual(host.run(["stat", "-c", "%U %a", DIR]), "tintype 750\n")
        units = [f"/lib/systemd/system/tintype{end}.service" for end in ("", "-backup", "-backup-folder")]
        # It only warns of an unknown setting.
        verified = host.attempt(["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", *units])
        self.assertEqual((verified.returncode, verified.stderr), (0, ""))
        host.run(["systemd-analyze", "security", "--offline=true", "--threshold=20", *units])

    def check_lasting_failures_do_not_restart(self, host: Host) -> None:
        for name in ["tintype", "tintype-backup"]:
            failed = unit(host, name).attempt(host)
            self.assertIn(str(failed.returncode), unit_settings(host, name)["RestartPreventExitStatus"].split(), failed)

    def check_backup_reads_no_secret(self, host: Host) -> None:
        host.run([*AS_TINTYPE, "tintype", "keys", "add", "treasury", "--dir", DIR])
        host.run([*AS_TINTYPE, "install", "-m", "600", f"{DIR}/key", "/etc/tintype/tls/node.key"])
        pid = json.loads(host.path(f"{DIR}/run.json").read_text())["pid"]
        secrets = [f"{DIR}/{name}" for name in ("key", "keys/treasury", "api-token")]
        backup = unit(host, "tintype-backup")
        for path in (*secrets, "/etc/tintype/tls/node.key", f"/proc/{pid}/root{DIR}/key"):
            host.run(["cat", path])
            self.assertEqual(replace(backup, words=["cat", path]).attempt(host).returncode, 1, path)
        tokens = json.loads(host.run([*AS_TINTYPE, "tintype", "token", "list", "--json", "--dir", DIR]))["tokens"]
        self.assertEqual([token["scope"] for token in tokens], ["read"])

    def check_purge(self, host: Host) -> None:
        listing = ["find", DIR, "/var/lib/tintype-backup", "-printf", "%p %u %s\n"]
        host.run(["systemctl", "--root=/", "enable", "tintype.service"])
        before = host.run(listing)
        host.run([*DPKG, "--purge", "tintype"])
        self.assertIn(f"{DIR}/key tintype", before)
        self.assertEqual(host.run(listing), before)
        left = host.run(["find", "/usr/bin", "/etc/default", "/etc/systemd", "-name", "tintype*"])
        self.assertEqual(left, "")
