"""Shared by adapters that use a database's own driver: the option `driver`, and the driver's errors as OSError."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

from ..database import Site

DRIVER: Final = {"driver": ("strict", "defaults")}
"""The option that chooses between a driver without retries and failover, and the driver as applications get it."""
EARLIER: Final = 0.8
"""The part of an operation's time after which a driver gives up, if it must do so before the bench ends it."""


def is_strict(site: Site) -> bool:
    return site.options.get("driver") != "defaults"


def server_at(site: Site, host: str, port: int) -> Site:
    """The site with the address that a driver has chosen, to which `connect` then leads."""
    return replace(site, addresses={site.name: host}, ports={site.name: port})


def words(error: BaseException) -> str:
    """The first line of a driver's error. Some errors have no text, and only their class says what happened."""
    return str(error).strip().partition("\n")[0] or repr(error).removesuffix("()")


@contextmanager
def os_errors(*kinds: type[Exception]) -> Iterator[None]:
    """Raise OSError in place of these errors: the one that has caused it, such as an untrusted certificate, if any."""
    try:
        yield
    except kinds as error:
        cause = error.__cause__ or error.__context__
        raise (cause if isinstance(cause, OSError) else ConnectionAbortedError(words(error))) from None
