"""Users of the Python client that start by a fork, because importing the client costs more than most tests.

Each is still a process of its own, with a new client. The parent of the forks has only imported modules.
"""

import multiprocessing
import os
import runpy
import socket
import sys
from contextlib import suppress
from pathlib import Path
from threading import Lock
from types import SimpleNamespace
from typing import Any

from nodes import APP_TOKEN
from users import HERE, Library, User, user_of

FORKS = multiprocessing.get_context("forkserver")
FORKS.set_forkserver_preload([__name__, "tintype"])
# `multiprocessing` polls all its children at each start, which two threads must not do at once.
STARTING = Lock()


def run_user(line: socket.socket, arguments: list[str], env: dict[str, str], log: Path) -> None:
    os.environ.clear()
    os.environ.update(env)
    sys.stdin, sys.stdout, sys.stderr = line.makefile("r"), line.makefile("w"), log.open("a", buffering=1)
    sys.argv[1:] = arguments
    runpy.run_path(str(HERE / "python_user.py"), run_name="__main__")


class ForkedPython(Library):
    def __init__(self, net: Any, urls: list[str]) -> None:
        self.name, self.nodes = "python", []
        env, log = net.program.env | {"TINTYPE_TOKEN": APP_TOKEN}, net.program.folder / "python.log"
        ours, theirs = socket.socketpair()
        with ours, theirs, STARTING:
            self.fork = FORKS.Process(target=run_user, args=(theirs, [str(net.genesis_file), *urls], env, log))
            self.fork.start()
            self.streams = ours.makefile("w"), ours.makefile("r")
        process: Any = SimpleNamespace(stdin=self.streams[0], stdout=self.streams[1])
        self.process = process
        net.program.cleanup.callback(self.close)

    def close(self) -> None:
        with STARTING:
            self.fork.kill()
            self.fork.join()
        for stream in self.streams:
            with suppress(OSError):
                stream.close()


def local_user_of(name: str, net: Any, folder: Path, urls: list[str]) -> User:
    """Like `user_of`, for a user that runs on this host."""
    return ForkedPython(net, urls) if name == "python" else user_of(name, net, folder, urls)
