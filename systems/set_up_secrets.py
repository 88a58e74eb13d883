"""The values that `set_up` returns for the clients, such as a token that the cluster has generated."""

from collections.abc import Mapping
from typing import Any, NoReturn

from splitbrain.errors import UsageError


class MissingSecretError(UsageError):
    """Code needs a secret that `set_up` has not returned. Polls that precede `set_up` tolerate this."""


class Secrets(dict[str, Any]):
    """The type of `Site.secrets`."""

    def __missing__(self, name: str) -> NoReturn:
        advice = f"choose from {', '.join(self)}" if self else "return it in a dictionary, and use it only afterwards"
        raise MissingSecretError(f"set_up has not returned the secret {name!r}: {advice}")


def secrets_in(returned: object) -> Secrets:
    """Return the plain data in the result of `set_up`. Objects such as a connection cannot leave their process."""
    entries = returned.items() if isinstance(returned, Mapping) else ()
    return Secrets({name: value for name, value in entries if type(name) is str and _is_plain(value)})


def _is_plain(value: Any) -> bool:
    if type(value) in (dict, list, tuple):
        return all(map(_is_plain, value.items() if isinstance(value, dict) else value))
    return value is None or type(value) in (str, bytes, int, float, bool)
