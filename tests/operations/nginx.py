"""Runs nginx on loopback before a node, with the configuration that docs/guide/deploying.md shows."""

import os
import re
import shutil
import socket
import subprocess
from dataclasses import dataclass
from pathlib import Path

from harness.program import ROOT, Program, eventually, stop

# The names in each certificate. Only a test's own proxy knows the second one.
NAMES = "DNS:localhost,DNS:node.test"


@dataclass(frozen=True)
class Nginx:
    """`url` is the base URL of the node, and `ca_file` the authority that clients must trust."""

    url: str
    port: int
    ca_file: Path


def certificate(folder: Path, name: str, issuer: str | None = None, days: int = 2) -> Path:
    """Writes NAME.pem and NAME.key. Without an issuer, it is a self-signed authority."""

    def openssl(line: str) -> None:
        subprocess.run(["openssl", *line.split()], cwd=folder, check=True, capture_output=True)

    key = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key"
    openssl(f"req -new {key} -subj /CN={name} -out {name}.csr")
    role = "CA:FALSE" if issuer else "critical,CA:TRUE\nkeyUsage=keyCertSign,digitalSignature"
    (folder / f"{name}.ext").write_text(f"subjectAltName={NAMES}\nbasicConstraints={role}\n")
    signer = f"-CA {issuer}.pem -CAkey {issuer}.key -CAcreateserial" if issuer else f"-signkey {name}.key"
    openssl(f"x509 -req -in {name}.csr {signer} -days {days} -extfile {name}.ext -out {name}.pem")
    return folder / f"{name}.pem"


def folder_of(program: Program) -> Path:
    """The folder with the files of nginx. It has the authority `ca` and the certificate `node`."""
    folder = program.folder / "nginx"
    if not folder.exists():
        folder.mkdir()
        certificate(folder, "ca")
        certificate(folder, "node", "ca")
    return folder


def documented_site(port: int, node: str, folder: Path, locations: str) -> str:
    """The text of the manual, with the test's port, node and files, and with further locations."""
    (site,) = re.findall(r"```nginx\n(.*?)```", (ROOT / "docs/guide/deploying.md").read_text(), re.DOTALL)
    for old, new in {
        "listen 443": f"listen 127.0.0.1:{port}",
        "http://127.0.0.1:26001": node,
        "/etc/nginx/tls": str(folder),
        "location /tintype/": f"{locations}\nlocation /tintype/",
    }.items():
        assert old in site, f"docs/guide/deploying.md lacks {old}"
        site = site.replace(old, new)
    return str(site)


def start(program: Program, node: str, locations: str = "", servers: str = "") -> Nginx:
    """Starts nginx before the node with this URL, until the sandbox ends. `locations` are added to
    the manual's server, and `servers` beside it. All else has nginx's default settings."""
    binary = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
    assert binary, "nginx is missing: install it"
    folder, port = folder_of(program), program.reserve_ports()
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    paths = "".join(f"{kind}_temp_path {folder}/{kind};\n" for kind in kinds)
    # One process, because workers would run as a user who cannot enter the sandbox.
    config = folder / f"{port}.conf"
    config.write_text(
        f"daemon off; master_process off; pid {folder}/{port}.pid; events {{}}\n"
        f"http {{ access_log off; {paths} {documented_site(port, node, folder, locations)} {servers} }}\n"
    )
    log = folder / f"{port}.log"
    process = subprocess.Popen([binary, "-p", str(folder), "-c", str(config), "-e", str(log)], text=True)
    program.cleanup.callback(stop, process)

    def listens() -> bool:
        socket.create_connection(("127.0.0.1", port)).close()
        return True

    eventually("nginx listens", lambda: process.poll() is not None or listens())
    assert process.poll() is None, f"nginx ended: {log.read_text()}"
    return Nginx(f"https://localhost:{port}/tintype", port, folder / "ca.pem")
