"""Recognizes system names that refer to existing clusters, and strips passwords from URLs for storage and display."""

import re
from typing import Final
from urllib.parse import unquote

from splitbrain.errors import UsageError

from ..cluster import is_secret

# Matches `cluster.toml`, and `compose.yaml#etcd`, whose suffix chooses the client.
_FILE: Final = re.compile(r"[^:]*\.(toml|ya?ml)(#[\w-]+)?", re.IGNORECASE)
# The login ends at the last `@` before a query (`?name=`), so a password may contain `@`, `/` or `?`.
_URL: Final = re.compile(r"(?P<scheme>[^/]*)://(?:(?P<login>(?:(?!\?\w+=).)*)@)?(?P<rest>.*)", re.DOTALL)
_TAKEN: Final[dict[str, dict[str, str]]] = {}  # The stripped secrets, by the URL that `public` returned.


def is_cluster(name: str) -> bool:
    """Return whether a system name is a URL, a cluster file or a compose file."""
    return is_url(name) or _FILE.fullmatch(name) is not None


def is_compose_file(name: str) -> bool:
    match = _FILE.fullmatch(name)
    return match is not None and match[1].lower() != "toml"


def is_url(name: str) -> bool:
    """Return whether the name looks like a URL. A mistyped one counts, so that errors do not quote its password."""
    return "://" in name or ("@" in name and ":" in name.rpartition("@")[0])


def public(name: str) -> str:
    """Return the name without its passwords. They stay in this process's memory, for `secrets_of`."""
    url = _URL.fullmatch(name)
    if url is None:
        return name
    if "://" in (url["login"] or ""):
        raise UsageError("invalid URL: use one scheme and one login, followed by comma-separated hosts")
    user, colon, password = (url["login"] or "").partition(":")
    location, _, query = url["rest"].partition("?")
    parameters = [pair.partition("=")[::2] for pair in query.split("&") if pair]
    if url["scheme"].startswith("nats") and user:  # In a NATS URL, a login without a colon is a token.
        parameters.append(("user" if colon else "password", user))
        user = ""
    secrets = {key: unquote(value) for key, value in (("password", password), *parameters) if is_secret(key) and value}
    query = "&".join(f"{key}={value}" for key, value in parameters if not is_secret(key))
    name = f"{url['scheme']}://{user and f'{user}@'}{location}{query and f'?{query}'}"
    if secrets:
        _TAKEN[name] = secrets
    return name


def secrets_of(name: str) -> dict[str, str]:
    """Return the passwords that `public` stripped from this URL."""
    return _TAKEN.get(name, {})
