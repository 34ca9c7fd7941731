"""The secrets that only one node and its proxy get. No error repeats them."""

import base64
import os
import re
from ipaddress import ip_address
from urllib.parse import SplitResult, unquote_to_bytes

from .errors import InputError

# The codes with which a node or its proxy refuses the caller. Asking again does not help.
DENIED = ("unauthorized", "forbidden")


def headers_for(login: str, token: str | None) -> dict[str, str]:
    """`login` is the `USER:PASSWORD` of a URL, or empty. A proxy needs `Authorization` for itself."""
    token = None if token is None else _checked_token(token)
    if not login:
        return {"Authorization": f"Bearer {token}"} if token else {}
    plain = unquote_to_bytes((login if ":" in login else f"{login}:").encode(errors="surrogateescape"))
    basic = {"Authorization": f"Basic {base64.b64encode(plain).decode()}"}
    return basic | {"Tintype-Token": token} if token else basic


def check_plain_http(url: SplitResult) -> None:
    """Raises `InputError` if a secret for this URL would cross the network in clear."""
    is_allowed = os.environ.get("TINTYPE_ALLOW_HTTP", "").strip().lower() in ("1", "true")
    if url.scheme == "https" or is_allowed or is_loopback(url.hostname or ""):
        return
    message = f"refusing to send a token or a password unencrypted to {url.geturl()}"
    raise InputError("plain_http", message, "use https://; if you trust the network, pass allow_http=True")


def is_loopback(host: str) -> bool:
    try:
        address = ip_address(host)
    except ValueError:
        return host == "localhost"
    return address.is_loopback or address.is_unspecified


def _checked_token(token: object) -> str:
    """`http.client` would refuse other characters with an error that has the token."""
    if isinstance(token, str) and (found := re.fullmatch(r"\ufeff?\s*([!-~]+)\s*", token)):
        return found[1]
    message = "the token is not a str of visible ASCII characters"
    raise InputError("malformed", message, "give what `tintype token add` has printed")
