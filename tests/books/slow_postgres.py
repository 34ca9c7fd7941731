"""The mirror in Debian's PostgreSQL. The program needs the feature `postgres`."""

import getpass
import json
import shutil
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import test_mirror
from harness.hosts import ENV, network
from harness.program import binary, eventually, stop

# On a host of `network`, commands run as root, which the server refuses.
NOT_ROOT = ["unshare", "--user", "--map-user=1000", "--map-group=1000"]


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
        extensions = "-addext subjectAltName=IP:127.0.0.1,DNS:database -addext basicConstraints=CA:FALSE"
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

    def database(self, name, options=""):
        self.psql(self.url("postgres"), f"CREATE DATABASE {name} {options}")
        return self.url(name)

    def sql(self, database, statement):
        if not statement.startswith("SELECT"):
            return self.psql(database, statement)
        rows = json.loads(self.psql(database, f"SELECT json_agg(found) FROM ({statement}) AS found"))
        return [tuple(row.values()) for row in rows]

    def plan(self, database, query):
        return self.psql(database, f"SET enable_seqscan = off; EXPLAIN {query}")

    def test_the_variables_of_libpq_are_followed_or_refused(self):
        database = self.database("variables")
        for name, value, why in (
            ("PGSSLMODE", "verify-full", "certificate"),
            ("PGSSLMODE", "verify-ca", "certificate"),
            ("PGSSLMODE", "verify", "sslmode"),
            ("PGREQUIRESSL", "1", "certificate"),
            ("PGSSLROOTCERT", "system", "certificate"),
            ("PGCHANNELBINDING", "require", "channel binding"),
            ("PGSSLCRL", "revoked.pem", "PGSSLCRL"),
        ):
            with self.subTest(name), patch.dict(self.program.env, {name: value}):
                self.assertIn(why, self.mirror(database, 1)["error"]["message"])
        login = {"PGPORT": str(self.port), "PGUSER": "tintype", "PGPASSWORD": "secret", "PGDATABASE": "variables"}
        with patch.dict(self.program.env, login, PGSSLMODE="verify-full"):
            self.mirror(f"{database}?sslmode=disable")
            self.mirror(f"postgres://127.0.0.1?sslrootcert={self.certificate}&channel_binding=require")

    def test_an_encoding_holds_all_text_or_is_refused_at_once(self):
        self.program("tx space create accents")
        self.program(r"""tx put accents escaped '"\u00e9"'""")
        latin, plain = (
            self.database(name, f"ENCODING {name} LOCALE 'C' TEMPLATE template0") for name in ("latin1", "sql_ascii")
        )
        self.assertIn("LATIN1 cannot hold", self.mirror(latin, 1)["error"]["message"])
        self.mirror(plain)
        self.assert_has(self.program(f"mirror verify {plain}"), ok=True, complete=True)

    def test_the_search_path_leads_into_no_other_mirror(self):
        database = self.database("schemas")
        height = self.mirror(f"{database} --from early.tintype")["height"]
        second = f"{database}?options=-csearch_path%3D%22Second%22,public"
        self.assertIn("search path", self.mirror(second, 1)["error"]["message"])
        self.sql(database, 'CREATE SCHEMA "Second"')
        self.assert_fails(f"mirror verify {second}", 3, "not_found")
        self.mirror(second)
        self.assert_has(self.program(f"mirror verify {second}"), ok=True, complete=True)
        self.assertEqual(self.sql(database, "SELECT height FROM public.mirror"), [(height,)])

    def test_another_host_needs_tls_unless_the_user_says_otherwise(self) -> None:
        with network(["database", "office"]) as (server, office):
            server.run([*NOT_ROOT, self.tools / "initdb", "-N", "-E", "UTF8", "-U", "tintype", "-A", "trust", "data"])
            (server.folder / "data/pg_hba.conf").write_text("local all all trust\nhost all all all trust\n")
            for name in ("server.crt", "server.key"):
                shutil.copy(self.certificate.with_name(name), server.folder / "data")
            folder, postgres = self.program.folder, [*NOT_ROOT, self.tools / "postgres", "-D", "data", "-h", "*"]
            source = f"--from {folder}/early.tintype --genesis {folder}/testnet/genesis.json --once --allow-incomplete"

            def mirror(host, url, exit_code=0, **variables):
                program = replace(host.program(binary()), env=ENV | variables)
                return program(f"mirror postgres://tintype@{url} {source}", exit_code)

            plain = server.spawn([*postgres, "-k", server.folder])
            eventually("loopback needs no TLS", lambda: mirror(server, "localhost/postgres"))
            mirror(server, f"/postgres?host={server.folder}")
            for url in ("database/postgres", f"localhost/postgres?hostaddr={server.address}"):
                self.assertIn("sslmode=disable", mirror(office, url, 1)["error"]["help"])
            mirror(office, "database/postgres?sslmode=disable")
            mirror(office, "database/postgres", PGSSLMODE="disable")
            server.stop(plain)

            (server.folder / "data/pg_hba.conf").write_text("hostssl all all all trust\n")
            server.spawn([*postgres, "-k", server.folder, "-l"])
            eventually("it uses TLS", lambda: mirror(office, f"database/postgres --ca-file {self.certificate}"))
            error = mirror(office, "database/postgres", 1)["error"]
            self.assertIn("certificate", error["message"])
            self.assertIn("--ca-file", error["help"])

    def test_tls_verifies_the_certificate_and_no_error_has_the_password(self):
        database = self.database("tls") + "?sslmode=require"
        error = self.mirror(database, 1)["error"]
        self.assertIn("certificate", error["message"])
        self.assertNotIn("secret", error["message"])
        self.assert_has(self.mirror(f"{database} --ca-file {self.certificate}"), complete=True)
