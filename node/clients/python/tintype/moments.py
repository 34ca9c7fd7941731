"""The heights and times with which a period begins or ends."""

import calendar
import re
from datetime import UTC, date, datetime
from typing import SupportsIndex

from .errors import InputError
from .inputs import checked, checked_height, wrong_type

_TIME = re.compile(
    r"(\d{4})-(0[1-9]|1[0-2])(?:-(\d\d)(?:[T ](\d\d):(\d\d)(?::(\d\d)(?:\.(\d*))?)?)?)?"
    r" *(?:([+-])(\d\d):(\d\d))?[Z ]*(?:UTC)?"
)
MINUTE_MS = 60_000
DAY_MS = 24 * 60 * MINUTE_MS


def checked_moment(given: object, name: str) -> int | str | None:
    """An end of a period, as nodes read it."""
    if isinstance(given, datetime):
        return given.astimezone(UTC).isoformat(timespec="milliseconds")
    if isinstance(given, date):
        return given.isoformat()
    if isinstance(given, str):
        return str(checked(str, given, f"`{name}`"))
    if given is None:
        return None
    if isinstance(given, bool) or not isinstance(given, SupportsIndex):
        raise wrong_type(f"`{name}`", "a height, a str, a date or a datetime", given)
    return checked_height(given.__index__(), name)


def end_ms(moment: int | str | None) -> int | None:
    """The first millisecond after a month, a day, a minute or a second. `None` for a height."""
    if not isinstance(moment, str) or "-" not in moment:
        return None
    if not (found := _TIME.fullmatch(moment.strip())):
        raise InputError("malformed", "`until` is no time", "write it as 2026-03-31 or 2026-03-31T18:00+02:00")
    year, month, day, hour, minute, second, fraction, sign, hours, minutes = found.groups()
    # Nodes read a leap second as the one before it.
    fields = (year, month, day or 1, hour or 0, minute or 0, min(int(second or 0), 59))
    ahead = int(sign + "1") * (60 * int(hours) + int(minutes)) if sign else 0
    start = 1000 * calendar.timegm(tuple(map(int, fields))) - ahead * MINUTE_MS
    if fraction is not None:
        return start + int(fraction.ljust(3, "0")[:3]) + 1
    if minute:
        return start + (1000 if second else MINUTE_MS)
    return start + DAY_MS * (1 if day else calendar.monthrange(int(year), int(month))[1])
