"""Opens sessions with MariaDB through PyMySQL, which neither repeats a statement nor connects again."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any, Final

import pymysql
from pymysql.constants import CLIENT, CR

from ...database import Site, closed_on_error
from ..drivers import os_errors

PORT, GROUP = 3306, 4567
ISOLATION: Final = {
    "repeatable_read": "repeatable read",
    "snapshot": "repeatable read",
    "read_committed": "read committed",
}
"""The level for each value of the option `isolation`. `snapshot` also sets `innodb_snapshot_isolation`."""

Rows = tuple[tuple[Any, ...], ...]


class Session:
    """A session with the node. Raises OSError if there is none. Unless it is `strict`, it has no timeouts."""

    def __init__(self, site: Site, *, strict: bool = True) -> None:
        self.affected = 0
        """How many rows the last statement has found to change, also those that had the new value already."""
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
        """The rows of a statement. Raises the driver's errors."""
        self.affected = self._cursor.execute(statement, arguments or None)
        return tuple(self._cursor.fetchall())


def query(site: Site, statement: str) -> Rows:
    """The rows of a statement, in a session of its own. Raises OSError without an answer."""
    with closing(Session(site)) as opened, os_errors(pymysql.Error):
        return opened.ask(statement)


def _settings(site: Site) -> Iterator[str]:
    """The settings on which the verdict depends. A server that already runs may have any defaults."""
    isolation = site.options.get("isolation", "repeatable_read")
    yield f"transaction isolation level {ISOLATION[isolation]}"
    yield f"wsrep_sync_wait = {site.options.get('wsrep_sync_wait', '7')}"
    yield "completion_type = no_chain"  # or a commit begins a transaction, in which later writes stay uncommitted
    if isolation == "snapshot":
        yield "innodb_snapshot_isolation = on"


def _connect(site: Site, timeout: float | None, *, plain: bool = False) -> Any:
    driver = pymysql.connect(
        host=site.address,
        user=site.settings.get("user", "root"),
        password=site.settings.get("password", "").encode(),  # PyMySQL would encode it as Latin-1
        ssl=site.tls,
        ssl_disabled=plain or site.tls is None,
        autocommit=True,  # or no write is ever committed
        client_flag=CLIENT.FOUND_ROWS,
        read_timeout=timeout,
        write_timeout=timeout,
        defer_connect=True,
    )
    try:
        driver.connect(site.connect(plain=True))
    except pymysql.OperationalError as error:
        if error.args[0] != CR.CR_SSL_CONNECTION_ERROR or site.uses_tls(offered=False):
            raise
        return _connect(site, timeout, plain=True)
    return driver
