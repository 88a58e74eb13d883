"""Opens MariaDB sessions through PyMySQL, which neither retries statements nor reconnects."""

from contextlib import closing
from typing import Any, Final

import pymysql
from pymysql.constants import CLIENT, CR, ER

from ...database import Site, Unknown, closed_on_error
from ..drivers import os_errors

PORT = 3306
REPLICATION_PORT = 4567
NOT_READY: Final = 1047
"""The error of a node that is outside the primary component."""
ISOLATION: Final = {
    "repeatable_read": "repeatable read",
    "snapshot": "repeatable read",
    "read_committed": "read committed",
}
"""The level for each value of the option `isolation`. `snapshot` also sets `innodb_snapshot_isolation`."""

Rows = tuple[tuple[Any, ...], ...]


class Session:
    """A session with one node. Raises OSError if it cannot connect. Only a `strict` session has timeouts.

    The verdict depends on settings for which an existing server may have any defaults. If the session may be pooled,
    they apply to each transaction or statement instead of the session, and a write needs an explicit commit:

        set transaction isolation level repeatable read
        set statement wsrep_sync_wait = 7 for begin
        set statement wsrep_sync_wait = 7 for update …
        set statement wsrep_sync_wait = 7 for commit and no chain no release
    """

    def __init__(self, site: Site, *, strict: bool = True) -> None:
        self.affected = 0
        """The number of rows that the last statement matched, including rows that already had the new value."""
        isolation = site.options.get("isolation", "repeatable_read")
        self._level = f"transaction isolation level {ISOLATION[isolation]}"
        self._statement_prefix = ""
        """Empty if the settings apply to the whole session."""
        self._has_begun = False
        sync_wait = f"wsrep_sync_wait = {site.options.get('wsrep_sync_wait', '7')}"
        snapshot = ["innodb_snapshot_isolation = on"] if isolation == "snapshot" else []

        with os_errors(pymysql.Error):
            self._driver = _connect(site, site.timeout if strict else None)
            self._cursor = self._driver.cursor()
            with closed_on_error(self):
                if site.may_be_pooled:
                    self._statement_prefix = self._prefix_that_sets(sync_wait, *snapshot)
                if not self._statement_prefix:
                    # A chained commit would begin a new transaction, in which later writes would stay uncommitted.
                    for setting in (self._level, sync_wait, "completion_type = no_chain", *snapshot):
                        self.ask(f"set session {setting}")

    @property
    def autocommits(self) -> bool:
        return bool(self._driver.get_autocommit())

    def close(self) -> None:
        if self._driver.open:
            self._driver.close()

    def ask(self, statement: str, *arguments: object) -> Rows:
        """Run a statement and return its rows. Raises the driver's errors."""
        self.affected = self._cursor.execute(self._statement_prefix + statement, arguments or None)
        return tuple(self._cursor.fetchall())

    def control(self, statement: str) -> None:
        """Run "begin", "commit" or "rollback". Raises the driver's errors, or Unknown if the transaction stays open."""
        if statement == "begin":
            self._begin()
        else:
            self._end(statement)

    def _begin(self) -> None:
        if self._statement_prefix:
            self._cursor.execute(f"set {self._level}")
        self.ask("begin")
        self._has_begun = True

    def _end(self, statement: str) -> None:
        try:
            self.ask(f"{statement} and no chain no release" if self._statement_prefix else statement)
        except pymysql.OperationalError as error:
            # A node that is not ready rejects even a rollback, and the next `begin` would commit the transaction.
            # Unknown makes the runner close the connection.
            if self._has_begun and error.args[0] == NOT_READY:
                raise Unknown(f"{statement} was rejected: {NOT_READY} {error.args[1]}") from None
            raise
        finally:
            self._has_begun = False

    def _prefix_that_sets(self, *variables: str) -> str:
        """Return the prefix that sets variables for one statement, or "" if the server lacks this MariaDB syntax."""
        prefix = f"set statement {', '.join(variables)} for "
        try:
            self._cursor.execute(prefix + "show variables like 'wsrep_on'")  # Even a node that is not ready runs this.
        except pymysql.ProgrammingError as error:
            if error.args[0] != ER.PARSE_ERROR:
                raise
            return ""
        return prefix


def query(site: Site, statement: str) -> Rows:
    """Run a statement in a new session and return its rows. Raise OSError if it fails."""
    with closing(Session(site)) as session, os_errors(pymysql.Error):
        rows = session.ask(statement)
        if not session.autocommits:
            session.control("commit")
        return rows


def _connect(site: Site, timeout: float | None, *, plain: bool = False) -> Any:
    driver = pymysql.connect(
        host=site.address,
        user=site.settings.get("user", "root"),
        password=site.settings.get("password", "").encode(),  # PyMySQL would encode it as Latin-1
        ssl=site.tls,
        ssl_disabled=plain or site.tls is None,
        autocommit=None if site.may_be_pooled else True,  # None keeps the server's default.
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
