"""The mirror in Debian's PostgreSQL, on loopback. The program needs the feature `postgres`."""

import getpass
import json
import shutil
import subprocess
import tempfile
from pathlib import Path

import test_mirror
from harness.program import eventually, stop


class Postgres(test_mirror.Contents):
    @classmethod
    def prepare(cls):
        super().prepare()
        cls.tools, cls.port = max(Path("/usr/lib/postgresql").glob("*/bin")), cls.program.reserve_ports()
        # The server refuses to run as root.
        user = "postgres" if getpass.getuser() == "root" else None
        folder = Path(cls.program.cleanup.enter_context(tempfile.TemporaryDirectory()))
        (folder / "password").write_text("secret")
        certificate = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=database"
        extensions = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
        if user:
            shutil.chown(folder, user)
        for line in (
            f"{cls.tools}/initdb -N -E UTF8 -U tintype -A scram-sha-256 --pwfile password data",
            f"openssl {certificate} {extensions} -keyout data/server.key -out data/server.crt",
        ):
            subprocess.run(line.split(), cwd=folder, user=user, check=True, capture_output=True)
        cls.certificate = folder / "data/server.crt"
        line = f"{cls.tools}/postgres -D data -h 127.0.0.1 -p {cls.port} -k {folder} -l"
        server = subprocess.Popen(line.split(), cwd=folder, user=user, stderr=subprocess.DEVNULL)
        cls.program.cleanup.callback(stop, server)
        eventually("the server answers", lambda: cls.psql(cls.url("postgres"), "SELECT 1"))

    @classmethod
    def url(cls, name):
        return f"postgres://tintype:secret@127.0.0.1:{cls.port}/{name}"

    @classmethod
    def psql(cls, url, statement):
        done = subprocess.run([cls.tools / "psql", "-XAt", url, "-c", statement], capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def database(self, name):
        self.psql(self.url("postgres"), f"CREATE DATABASE {name}")
        return self.url(name)

    def sql(self, database, statement):
        if not statement.startswith("SELECT"):
            return self.psql(database, statement)
        rows = json.loads(self.psql(database, f"SELECT json_agg(found) FROM ({statement}) AS found"))
        return [tuple(row.values()) for row in rows]

    def test_tls_verifies_the_certificate_and_no_error_has_the_password(self):
        database = self.database("tls") + "?sslmode=require"
        error = self.mirror(database, 1)["error"]
        self.assertIn("certificate", error["message"])
        self.assertNotIn("secret", error["message"])
        self.assert_has(self.mirror(f"{database} --ca-file {self.certificate}"), complete=True)
