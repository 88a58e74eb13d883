"""Helpers for adapters that use a database's own driver: the `driver` option and error conversion."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

from ..database import Site

DRIVER_OPTION: Final = {"driver": ("strict", "defaults")}
"""The `driver` option: "strict" disables retries and failover, and "defaults" keeps the driver's own settings."""
DRIVER_TIMEOUT_FRACTION: Final = 0.8
"""The driver's timeout as a fraction of the operation timeout, for drivers that must time out first."""


def is_strict(site: Site) -> bool:
    return site.options.get("driver") != "defaults"


def server_at(site: Site, host: str, port: int) -> Site:
    """Return a copy of the site whose `connect` goes to the address that a driver chose."""
    return replace(site, addresses={site.name: host}, ports={site.name: port})


def error_summary(error: BaseException) -> str:
    """Return the first line of an error's message, or its class if it has no message."""
    return str(error).strip().partition("\n")[0] or repr(error).removesuffix("()")


@contextmanager
def os_errors(*kinds: type[Exception]) -> Iterator[None]:
    """Convert these errors to OSError. If an OSError caused one, such as an untrusted certificate, raise the cause."""
    try:
        yield
    except kinds as error:
        cause = error.__cause__ or error.__context__
        raise (cause if isinstance(cause, OSError) else ConnectionAbortedError(error_summary(error))) from None
