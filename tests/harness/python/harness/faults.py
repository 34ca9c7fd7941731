"""Full disks, cut links and failing HSMs for real processes, without root.

faults.c is preloaded into the program, and device.c stands between it and SoftHSM. Both map a
control file that the test writes, so a fault reaches running processes and their children at once.
"""

import atexit
import base64
import ctypes
import hashlib
import json
import mmap
import os
import subprocess
import tempfile
import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

from harness.program import TARGET

CONTROL = "HARNESS_FAULTS"
SLOTS = 16
YUBIHSM_BYTES_MAX = 2019
# What precedes the seed in an Ed25519 key of RFC 8410.
PKCS8_PREFIX = bytes.fromhex("302e020100300506032b657004220420")
_CLAIMING = threading.Lock()


def _integers(names: str) -> list[tuple[str, Any]]:
    return [(name, ctypes.c_int) for name in names.split()]


class Disk(ctypes.Structure):
    _fields_ = (*_integers("on calls_left"), ("folder", ctypes.c_char * 1024))

    def has_refused(self) -> bool:
        return bool(self.calls_left < 0)


class _Cut(ctypes.Structure):
    _fields_ = _integers("on pid spared_port")


class _Faults(ctypes.Structure):
    _fields_ = (("disks", Disk * SLOTS), ("cuts", _Cut * SLOTS))


class _DeviceControl(ctypes.Structure):
    _fields_ = _integers("bytes_max away removals refusing right_logins wrong_logins")


def _library(name: str) -> Path:
    source = Path(__file__).with_name(f"{name}.c")
    library = TARGET / "faults" / f"{name}-{hashlib.sha256(source.read_bytes()).hexdigest()[:16]}.so"
    if not library.exists():
        library.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=library.parent) as folder:
            built = Path(folder, library.name)
            options = ["-shared", "-fPIC", "-O2", "-Wall", "-U_FORTIFY_SOURCE", "-Wl,-z,nodelete"]
            subprocess.run(["cc", *options, "-o", str(built), str(source), "-ldl"], check=True)
            built.replace(library)
    return library


def _mapped(layout: type[ctypes.Structure], path: str) -> Any:
    with Path(path).open("a+b") as file:
        file.truncate(ctypes.sizeof(layout))
        return layout.from_buffer(mmap.mmap(file.fileno(), 0))


def preloading(env: Mapping[str, str], library: str) -> dict[str, str]:
    libraries = [*env.get("LD_PRELOAD", "").replace(":", " ").split(), library]
    return {**env, "LD_PRELOAD": ":".join(dict.fromkeys(libraries))}


def with_faults(env: Mapping[str, str]) -> dict[str, str]:
    """The environment of processes that `full_disk` and `cut_off` can reach."""
    if CONTROL in env:
        return dict(env)
    descriptor, path = tempfile.mkstemp(prefix="tintype-faults-")
    os.ftruncate(descriptor, ctypes.sizeof(_Faults))
    os.close(descriptor)
    atexit.register(Path(path).unlink, missing_ok=True)
    return preloading(env, str(_library("faults"))) | {CONTROL: path}


@contextmanager
def _switched_on(slots: Any, **fields: Any) -> Iterator[Any]:
    with _CLAIMING:
        slot = next((slot for slot in slots if not slot.on), None)
        assert slot is not None, f"at most {SLOTS} faults of one kind can be on"
        for name, value in fields.items():
            setattr(slot, name, value)
        slot.on = True
    try:
        yield slot
    finally:
        slot.on = False


@contextmanager
def full_disk(env: Mapping[str, str], folder: Path, after: int = 0) -> Iterator[Disk]:
    """Lets `after` more calls create or extend something under `folder`. Later ones get ENOSPC.

    Overwriting, renaming, linking and removing work, but make no room.
    """
    disks = _mapped(_Faults, env[CONTROL]).disks
    with _switched_on(disks, folder=bytes(folder.resolve()), calls_left=after) as disk:
        yield disk


@contextmanager
def cut_off(env: Mapping[str, str], nodes: Iterable[Path]) -> Iterator[None]:
    """Cuts all links of the processes that now run in these folders, except to their API's clients.

    A connection ends at its next byte, so peers notice sooner than if packets were lost.
    """
    cuts = _mapped(_Faults, env[CONTROL]).cuts
    with ExitStack() as stack:
        for node in nodes:
            run = json.loads((node / "run.json").read_text())
            stack.enter_context(_switched_on(cuts, pid=run["pid"], spared_port=urlsplit(run["http"]).port))
        yield


class Device:
    """An HSM with one Ed25519 key, which a process with `env` finds by `uri`.

    SoftHSM rewrites its token at each login, so two processes must not log in at the same moment.
    """

    PIN = "USER_PIN"

    def __init__(self, folder: Path, seed: bytes | None = None, bytes_max: int = YUBIHSM_BYTES_MAX) -> None:
        tokens, settings, pin, key = (folder.resolve() / name for name in ("tokens", "hsm.conf", "pin", "key.pem"))
        self.uri = f"pkcs11:token=tintype;object=validator?module-path={quote(str(_library('device')))}"
        self.env = {"SOFTHSM2_CONF": str(settings), "TINTYPE_PASSPHRASE_FILE": str(pin)}
        tokens.mkdir(parents=True)
        settings.write_text(f"directories.tokendir = {tokens}\n")
        pin.touch(0o600)
        pin.write_text(self.PIN)
        encoded = base64.b64encode(PKCS8_PREFIX + (seed or os.urandom(32))).decode()
        key.write_text(f"-----BEGIN PRIVATE KEY-----\n{encoded}\n-----END PRIVATE KEY-----\n")
        self._manage("--init-token", "--free", "--label", "tintype", "--so-pin", "SO_PIN")
        self._manage("--import", str(key), "--token", "tintype", "--label", "validator", "--id", "01")
        key.unlink()
        self._control = _mapped(_DeviceControl, f"{settings}.control")
        self._control.bytes_max = bytes_max

    @contextmanager
    def away(self) -> Iterator[None]:
        """Unplugs the device. Earlier sessions and logins stay invalid afterwards."""
        self._control.away += 1
        self._control.removals += 1
        try:
            yield
        finally:
            self._control.away -= 1

    @contextmanager
    def refusing(self) -> Iterator[None]:
        """Answers CKR_DEVICE_ERROR instead of signing more than 8 bytes."""
        self._control.refusing += 1
        try:
            yield
        finally:
            self._control.refusing -= 1

    def logins(self) -> tuple[int, int]:
        """The numbers of attempts with the right PIN and with a wrong one."""
        return self._control.right_logins, self._control.wrong_logins

    def _manage(self, *options: str) -> None:
        words = ["softhsm2-util", *options, "--pin", self.PIN]
        subprocess.run(words, env=os.environ | self.env, check=True, stdout=subprocess.DEVNULL)
