"""Checks that an error has no secret."""

import unittest
from collections.abc import Callable
from typing import Any

from tintype import InputError


class SecrecyTest(unittest.TestCase):
    def assert_refused(self, cause: str, secret: str, function: Callable[..., object], *arguments: Any) -> None:
        """The call raises an `InputError` that names the cause, and has no trace of the secret."""
        with self.assertRaisesRegex(InputError, cause) as raised:
            function(*arguments)
        self.assert_hides(raised.exception, secret)

    def assert_hides(self, error: BaseException | None, secret: str) -> None:
        """Also looks at the errors that `from None` keeps out of a traceback."""
        while error is not None:
            self.assertNotIn(secret[8:24].lower(), f"{error} {error!r} {vars(error)}".lower())
            error = error.__cause__ or error.__context__
