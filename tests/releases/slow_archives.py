"""The archives of `just dist` and the packages of the clients, as a user gets them."""

import json
import os
import platform
import re
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path

from archives import VERSION, archive, unpack
from harness.pages import paste
from harness.program import ROOT

MACHINES = {"x86_64": "X86-64", "aarch64": "AArch64"}
GLIBC_MAX = (2, 17)
GLIBC_LIBRARY = r"^(ld-linux.*|lib(c|dl|m|pthread|rt|util))\.so"
LICENCES = {"LICENSE-APACHE", "LICENSE-MIT"}
# Files below share/, each with a text that it must contain.
CONTENTS = {
    "bash-completion/completions/tintype": "complete -F",
    "zsh/site-functions/_tintype": "#compdef tintype",
    "fish/vendor_completions.d/tintype.fish": "complete -c tintype",
    "man/man1/tintype-testnet.1": f"tintype {VERSION}",
    "doc/tintype/LICENSE-APACHE": "Apache License",
    "doc/tintype/LICENSE-MIT": "Permission is hereby granted",
    "doc/tintype/THIRD-PARTY-NOTICES": "For Zstandard software",
}


class Archives(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_each_archive_is_complete_and_matches_its_checksum(self) -> None:
        for architecture in MACHINES:
            file = archive(architecture)
            subprocess.run(["sha256sum", "--check", "--quiet", f"{file}.sha256"], cwd=file.parent, check=True)
            share = unpack(architecture, self.folder) / "share"
            wrong = [name for name, text in CONTENTS.items() if text not in (share / name).read_text()]
            self.assertEqual(wrong, [], architecture)

    def test_each_binary_needs_only_an_old_glibc(self) -> None:
        for architecture, machine in MACHINES.items():
            binary = unpack(architecture, self.folder) / "bin/tintype"
            command = ["readelf", "--file-header", "--dynamic", "--version-info", str(binary)]
            elf = subprocess.check_output(command, env=os.environ | {"LC_ALL": "C"}, text=True)
            versions = [(int(major), int(minor)) for major, minor in re.findall(r"GLIBC_(\d+)\.(\d+)", elf)]
            self.assertLessEqual(max(versions), GLIBC_MAX, architecture)
            self.assertIn(machine, elf)
            for library in re.findall(r"Shared library: \[(.*)\]", elf):
                self.assertRegex(library, GLIBC_LIBRARY)

    def test_the_x86_binary_contains_the_avx512_code_for_signatures(self) -> None:
        symbols = subprocess.check_output(["nm", unpack("x86_64", self.folder) / "bin/tintype"], text=True)
        self.assertTrue(re.search("curve25519_dalek.*ifma", symbols))

    def test_the_manual_installs_the_archive_and_the_readme_runs_it(self) -> None:
        file = archive(platform.machine())
        (self.folder / file.name).symlink_to(file.resolve())
        (block,) = re.findall(r"```sh install\n(.*?)```", (ROOT / "docs/guide/deploying.md").read_text(), re.DOTALL)
        script = block + "command -v tintype\ntintype --version"
        local = self.folder / ".local"
        (local / "share").mkdir(0o700, parents=True)
        (self.folder / "dotfiles").mkdir()
        (local / "bin").symlink_to(self.folder / "dotfiles")
        env = os.environ | {"HOME": str(self.folder)}
        printed = subprocess.check_output(["bash", "-euc", script], cwd=self.folder, env=env, text=True)
        binary, version = printed.splitlines()
        self.assertTrue(Path(binary).is_relative_to(self.folder), binary)
        self.assertTrue((local / "bin").is_symlink())
        self.assertEqual((local / "share").stat().st_mode & 0o777, 0o700)
        paste(Path(binary), "bash", "README.md")
        self.assertEqual(version.split()[1], VERSION)

    def test_the_npm_package_has_the_version_and_the_licences(self) -> None:
        printed = subprocess.check_output(["npm", "pack", "--dry-run", "--json"], cwd=ROOT / "node/clients/javascript")
        (package,) = json.loads(printed)
        self.assertEqual(package["version"], VERSION)
        self.assertLessEqual(LICENCES, {file["path"] for file in package["files"]})

    def test_the_python_package_has_the_version_and_the_licences(self) -> None:
        command = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", str(ROOT / "node/clients/python")]
        subprocess.run(command, cwd=self.folder, check=True)
        with zipfile.ZipFile(self.folder / f"tintype-{VERSION}-py3-none-any.whl") as wheel:
            self.assertLessEqual(LICENCES, {Path(name).name for name in wheel.namelist()})
