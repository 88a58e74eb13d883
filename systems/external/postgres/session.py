"""Opens sessions with PostgreSQL through psycopg, which neither repeats a statement nor connects again."""

import ssl
from collections.abc import Generator
from contextlib import closing
from math import ceil, inf
from time import monotonic
from typing import Any, Final

import psycopg

from ...database import Site
from ..declare import writable
from ..drivers import os_errors, words

PORT: Final = 5432
USER: Final = "postgres"
SSL_MODES: Final = {"prefer": "prefer", "unverified": "require", "ca": "verify-ca", "on": "verify-full"}
UNTRUSTED: Final = ("certificate verify failed", "does not match host name")
"""libpq reports a certificate that it does not trust only in words."""

Row = tuple[Any, ...]


class Session(psycopg.Connection[Row]):
    """A connection whose statements raise TimeoutError after `seconds`. psycopg itself waits for a paused server."""

    seconds = inf

    def wait(self, gen: Any, *args: Any, **kwargs: Any) -> Any:
        return super().wait(_until(monotonic() + self.seconds, gen), *args, **kwargs)


def session(site: Site, **given: Any) -> Session:
    """A session with this server, with timeouts and without prepared statements. Raises OSError if there is none."""
    own = {"host": site.address, "port": site.port, "target_session_attrs": "any"}
    opened = _connect(site, **own, connect_timeout=ceil(site.timeout), prepare_threshold=None, **given)
    opened.seconds = site.timeout
    return opened


def default_session(site: Site) -> Session:
    """A session with the driver's defaults, at the first server that libpq finds to take writes. Raises OSError."""
    servers = (site, *site.others)
    hosts, ports = ",".join(each.address for each in servers), ",".join(str(each.port) for each in servers)
    return _connect(site, host=hosts, port=ports, target_session_attrs="read-write")


def query(site: Site, statements: str) -> list[Row]:
    """The rows of the first of these statements, in a session of their own. Raises OSError without an answer."""
    with os_errors(psycopg.Error), closing(session(site)) as opened:
        cursor = opened.execute(statements)
        return cursor.fetchall() if cursor.description else []


def follows(site: Site) -> bool:
    """Whether the server is a replica."""
    return query(site, "select pg_is_in_recovery()") == [(True,)]


def primary(site: Site) -> Site:
    """The first server that takes writes, beginning with this one. Raises OSError if there is none."""
    return writable(site, lambda each: not follows(each))


def _connect(site: Site, **given: Any) -> Session:
    settings = site.settings
    user = settings.get("user", USER)
    given |= {"user": user, "dbname": settings.get("database", user), "password": settings.get("password")}
    try:  # an empty `hostaddr` keeps PGHOSTADDR from leading elsewhere
        return Session.connect(autocommit=True, hostaddr="", gssencmode="disable", **_tls(site), **given)
    except psycopg.errors.ConnectionTimeout:
        raise TimeoutError("timed out") from None
    except psycopg.Error as error:
        reason = words(error).removeprefix("connection failed: ")
        reason = reason.partition(" failed: ")[2] if reason.startswith("connection to server") else reason
        if any(text in reason for text in UNTRUSTED):
            untrusted = ssl.SSLCertVerificationError(reason)
            untrusted.verify_message = reason
            raise untrusted from None
        raise ConnectionRefusedError(reason) from None


def _tls(site: Site) -> dict[str, Any]:
    settings = site.settings
    mode = SSL_MODES.get(settings.get("tls", ""), "disable")
    trusted = settings.get("ca") or ssl.get_default_verify_paths().cafile or "system"
    return {
        "sslmode": mode,
        "sslrootcert": trusted if mode.startswith("verify") else "",
        "sslcert": settings.get("cert"),
        "sslkey": settings.get("key", settings.get("cert")),
    }


def _until(deadline: float, steps: Generator[Any, Any, Any]) -> Generator[Any, Any, Any]:
    """psycopg resumes the steps of a statement ten times a second, also if nothing has arrived."""
    try:
        awaited = next(steps)
        while monotonic() < deadline:
            awaited = steps.send((yield awaited))
    except StopIteration as end:
        return end.value
    raise TimeoutError("timed out")
