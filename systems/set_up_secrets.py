"""The values that `set_up` returns for the clients, such as a token that the cluster has generated."""

from typing import Any, NoReturn

from splitbrain.errors import UsageError


class MissingSecretError(UsageError):
    """Code needs a secret that `set_up` has not returned. Polls that precede `set_up` tolerate this."""


class Secrets(dict[str, Any]):
    """A dictionary that `set_up` returns for the clients, as in `Secrets(token=token)`.

    Requests have `{secrets.token}`, and functions have `site.secrets["token"]`. Saved runs show asterisks instead.

    Args:
        values: Strings, bytes or numbers, or lists or dictionaries of them.
    """

    def __init__(self, /, **values: Any) -> None:
        for name, value in values.items():
            if not _is_plain(value):  # An object such as a connection cannot leave its process.
                raise UsageError(f"Secrets(): {name} is not plain data: pass a string, bytes or a number")
        super().__init__(values)

    def __missing__(self, name: str) -> NoReturn:
        advice = f"choose from {', '.join(self)}" if self else f"return splitbrain.Secrets({name}=…) before its use"
        raise MissingSecretError(f"set_up has not returned the secret {name!r}: {advice}")


def secrets_in(returned: object) -> Secrets:
    """Ignore other results: `set_up=lambda site: create_table(site).json()` returns a dictionary by accident."""
    return returned if isinstance(returned, Secrets) else Secrets()


def _is_plain(value: Any) -> bool:
    if type(value) in (dict, list, tuple):
        return all(map(_is_plain, value.items() if isinstance(value, dict) else value))
    return value is None or type(value) in (str, bytes, int, float, bool)
