"""Reads text files as editors and shells save them.

A file may have a secret, and so may a path by mistake. Errors are raised outside `except` blocks,
because `from None` only hides the first error: it stays reachable, with all of its input.
"""

import json
import os
import re
from contextlib import suppress
from pathlib import Path

from .errors import InputError

_SECRET = re.compile("[0-9a-fA-F]{48}|PRIVATE KEY")


def read_file(path: str | os.PathLike[str], bytes_max: int, code: str) -> bytes:
    """Raises `OSError`, or `InputError` with this code if the file is too large."""
    try:
        with Path(path).open("rb") as file:
            # A pipe has the size 0, so the read has a limit, too.
            if os.fstat(file.fileno()).st_size <= bytes_max and len(data := file.read(bytes_max + 1)) <= bytes_max:
                return data
    except OSError as error:
        if not _SECRET.search(str(path)):
            raise
        failure: Exception = OSError(error.errno, f"{error.strerror} (the path is not shown: it looks like a key)")
    else:
        failure = InputError(code, f"{path} has more than {bytes_max:,} bytes", "check that this is the right file")
    raise failure


def decode_text(data: str | bytes) -> str | None:
    """The text of UTF-8 or UTF-16, without its byte order mark. `None` if it is not text."""
    if isinstance(data, str):
        return data.removeprefix("\ufeff")
    with suppress(UnicodeDecodeError):
        return data.decode(json.detect_encoding(data))
    return None
