"""Opens PostgreSQL sessions through psycopg, which neither retries statements nor reconnects."""

import ssl
from collections.abc import Generator
from contextlib import closing
from math import ceil, inf
from time import monotonic
from typing import Any, Final

import psycopg

from ...database import Site
from ..declare import find_writable
from ..drivers import error_summary, os_errors

PORT: Final = 5432
USER: Final = "postgres"
# Maps the values of the `tls` setting to libpq's `sslmode`.
SSL_MODES: Final = {"prefer": "prefer", "unverified": "require", "ca": "verify-ca", "on": "verify-full"}
UNTRUSTED: Final = ("certificate verify failed", "does not match host name")
"""libpq reports an untrusted certificate only in the error message."""

Row = tuple[Any, ...]


class Session(psycopg.Connection[Row]):
    """A connection whose statements raise TimeoutError after `seconds`. psycopg alone hangs on a paused server."""

    seconds = inf

    def wait(self, gen: Any, *args: Any, **kwargs: Any) -> Any:
        return super().wait(_with_deadline(monotonic() + self.seconds, gen), *args, **kwargs)


def session(site: Site, **options: Any) -> Session:
    """Connect to this server, with timeouts and without prepared statements. Raise OSError on failure."""
    target = {"host": site.address, "port": site.port, "target_session_attrs": "any"}
    connection = _connect(site, **target, connect_timeout=ceil(site.timeout), prepare_threshold=None, **options)
    connection.seconds = site.timeout
    return connection


def default_session(site: Site) -> Session:
    """Connect with the driver's defaults to the first writable server that libpq finds. Raise OSError on failure."""
    servers = (site, *site.others)
    hosts = ",".join(server.address for server in servers)
    ports = ",".join(str(server.port) for server in servers)
    connection = _connect(site, host=hosts, port=ports, target_session_attrs="read-write")
    if site.may_be_pooled:  # Prepared statements would stay in the pool, and clash with those of other clients.
        connection.prepare_threshold = None
    return connection


def query(site: Site, statements: str) -> list[Row]:
    """Run statements in a new session, and return the rows of the first. Raise OSError on failure."""
    with os_errors(psycopg.Error), closing(session(site)) as connection:
        cursor = connection.execute(statements)
        return cursor.fetchall() if cursor.description else []


def is_in_recovery(site: Site) -> bool:
    """Return whether the server is a replica."""
    return query(site, "select pg_is_in_recovery()") == [(True,)]


def find_primary(site: Site) -> Site:
    """Return the first server that accepts writes, starting with `site`. Raise OSError if there is none."""
    return find_writable(site, lambda each: not is_in_recovery(each))


def _connect(site: Site, **parameters: Any) -> Session:
    settings = site.settings
    user = settings.get("user", USER)
    parameters |= {"user": user, "dbname": settings.get("database", user), "password": settings.get("password")}
    try:  # An empty `hostaddr` prevents PGHOSTADDR from redirecting the connection.
        return Session.connect(autocommit=True, hostaddr="", gssencmode="disable", **_tls(site), **parameters)
    except psycopg.errors.ConnectionTimeout:
        raise TimeoutError("timed out") from None
    except psycopg.Error as error:
        reason = error_summary(error).removeprefix("connection failed: ")
        # Keep only the end of `connection to server at "db", port 5432 failed: Connection refused`.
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


def _with_deadline(deadline: float, steps: Generator[Any, Any, Any]) -> Generator[Any, Any, Any]:
    """Add a deadline to a statement's generator. psycopg resumes it ten times a second, even without new data."""
    try:
        awaited = next(steps)
        while monotonic() < deadline:
            awaited = steps.send((yield awaited))
    except StopIteration as end:
        return end.value
    raise TimeoutError("timed out")
