"""Recognises the names of running clusters, and takes the passwords out of URLs before a name is stored or shown."""

import re
from typing import Final
from urllib.parse import unquote

from splitbrain.errors import UsageError

from ..cluster import is_secret

_FILE: Final = re.compile(r"[^:]*\.(toml|ya?ml)(#[\w-]+)?", re.IGNORECASE)
_URL: Final = re.compile(r"(?P<scheme>[^/]*)://(?:(?P<login>(?:(?!\?\w+=).)*)@)?(?P<rest>.*)", re.DOTALL)
_TAKEN: Final[dict[str, dict[str, str]]] = {}


def is_cluster(name: str) -> bool:
    """Whether the name of a system is a URL, a cluster file or a compose file."""
    return is_url(name) or _FILE.fullmatch(name) is not None


def is_compose_file(name: str) -> bool:
    """Whether the name of a system is a compose file."""
    found = _FILE.fullmatch(name)
    return found is not None and found[1].lower() != "toml"


def is_url(name: str) -> bool:
    """Whether the name is meant as a URL. A mistyped one must not be quoted in an error either."""
    return "://" in name or ("@" in name and ":" in name.rpartition("@")[0])


def public(name: str) -> str:
    """The name without passwords. They stay in this process, where `secrets_of` finds them."""
    url = _URL.fullmatch(name)
    if url is None:
        return name
    if "://" in (url["login"] or ""):
        raise UsageError("invalid URL: use one scheme and one login, followed by comma-separated hosts")
    user, colon, password = (url["login"] or "").partition(":")
    place, _, query = url["rest"].partition("?")
    parameters = [pair.partition("=")[::2] for pair in query.split("&") if pair]
    if url["scheme"].startswith("nats") and user:  # there a login without a colon is a token
        parameters.append(("user" if colon else "password", user))
        user = ""
    secrets = {key: unquote(value) for key, value in (("password", password), *parameters) if is_secret(key) and value}
    query = "&".join(f"{key}={value}" for key, value in parameters if not is_secret(key))
    name = f"{url['scheme']}://{user and f'{user}@'}{place}{query and f'?{query}'}"
    if secrets:
        _TAKEN[name] = secrets
    return name


def secrets_of(name: str) -> dict[str, str]:
    """The passwords that `public` has taken out of this URL."""
    return _TAKEN.get(name, {})
