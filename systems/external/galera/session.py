"""Opens MariaDB sessions through PyMySQL, which neither retries statements nor reconnects."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any, Final

import pymysql
from pymysql.constants import CLIENT, CR

from ...database import Site, closed_on_error
from ..drivers import os_errors

PORT = 3306
REPLICATION_PORT = 4567
ISOLATION: Final = {
    "repeatable_read": "repeatable read",
    "snapshot": "repeatable read",
    "read_committed": "read committed",
}
"""The level for each value of the option `isolation`. `snapshot` also sets `innodb_snapshot_isolation`."""

Rows = tuple[tuple[Any, ...], ...]


class Session:
    """A session with one node. Raises OSError if it cannot connect. Only a `strict` session has timeouts."""

    def __init__(self, site: Site, *, strict: bool = True) -> None:
        self.affected = 0
        """The number of rows that the last statement matched, including rows that already had the new value."""
        with os_errors(pymysql.Error):
            self._driver = _connect(site, site.timeout if strict else None)
            self._cursor = self._driver.cursor()
            with closed_on_error(self):
                for setting in _settings(site):
                    self.ask(f"set session {setting}")

    def close(self) -> None:
        if self._driver.open:
            self._driver.close()

    def ask(self, statement: str, *arguments: object) -> Rows:
        """Run a statement and return its rows. Raises the driver's errors."""
        self.affected = self._cursor.execute(statement, arguments or None)
        return tuple(self._cursor.fetchall())


def query(site: Site, statement: str) -> Rows:
    """Run a statement in a new session and return its rows. Raise OSError if it fails."""
    with closing(Session(site)) as session, os_errors(pymysql.Error):
        return session.ask(statement)


def _settings(site: Site) -> Iterator[str]:
    """Yield the session settings on which the verdict depends. An existing server may have any defaults."""
    isolation = site.options.get("isolation", "repeatable_read")
    yield f"transaction isolation level {ISOLATION[isolation]}"
    yield f"wsrep_sync_wait = {site.options.get('wsrep_sync_wait', '7')}"
    # Otherwise a commit could begin a new transaction, in which later writes would stay uncommitted.
    yield "completion_type = no_chain"
    if isolation == "snapshot":
        yield "innodb_snapshot_isolation = on"


def _connect(site: Site, timeout: float | None, *, plain: bool = False) -> Any:
    driver = pymysql.connect(
        host=site.address,
        user=site.settings.get("user", "root"),
        password=site.settings.get("password", "").encode(),  # PyMySQL would encode it as Latin-1
        ssl=site.tls,
        ssl_disabled=plain or site.tls is None,
        autocommit=True,  # Otherwise single-statement writes are never committed.
        client_flag=CLIENT.FOUND_ROWS,
        read_timeout=timeout,
        write_timeout=timeout,
        defer_connect=True,
    )
    try:
        driver.connect(site.connect(plain=True))  # The driver starts TLS itself, after the server's greeting.
    except pymysql.OperationalError as error:
        # If the server lacks TLS, retry without it. `uses_tls` raises OSError unless `tls=prefer` allows that.
        if error.args[0] != CR.CR_SSL_CONNECTION_ERROR or site.uses_tls(offered=False):
            raise
        return _connect(site, timeout, plain=True)
    return driver
