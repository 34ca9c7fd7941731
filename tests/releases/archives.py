"""Finds and unpacks the archives of `just dist`, and runs their binaries on emulated processors."""

import os
import platform
import subprocess
import tarfile
from dataclasses import replace
from pathlib import Path

from harness.program import ROOT, TARGET, Program

VERSION = subprocess.check_output([ROOT / ".ci/version"], text=True).strip()


def archive(architecture: str) -> Path:
    folder = Path(os.environ.get("TINTYPE_ARCHIVES", TARGET / "dist"))
    file = folder / f"tintype-{VERSION}-{architecture}-linux.tar.gz"
    assert file.is_file(), f"{file} is missing: run `just dist`, or set TINTYPE_ARCHIVES"
    return file


def unpack(architecture: str, folder: Path) -> Path:
    """Returns the archive's top folder."""
    file = archive(architecture)
    with tarfile.open(file) as content:
        content.extractall(folder, filter="data")
    return folder / file.name.removesuffix(".tar.gz")


def emulated(program: Program, architecture: str, processor: str) -> Program:
    """The archive's binary in the sandbox of `program`. `processor` is a model of qemu."""
    qemu = [f"qemu-{architecture}", "-cpu", processor]
    if architecture != platform.machine():
        qemu += ["-L", os.environ.get("QEMU_LD_PREFIX", f"/usr/{architecture}-linux-gnu")]
    binary = unpack(architecture, program.folder / processor) / "bin/tintype"
    return replace(program, binary=binary, enter=lambda words: qemu + words)
