"""Whether the committed transactions of a log have a serial order, by running every order on SQLite.

It shares no code with Splitbrain. The engine that made the log has said where each transaction ended.
"""

import sqlite3
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing

from sql_logs import Entry


def has_serial_order(log: Sequence[Entry], *, counts_unchanged: bool) -> bool:
    """Whether some order gives all answers. Without `counts_unchanged`, an update counts only rows that it changes."""
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as database:
        tables = [database.execute(each.text) and each.sql.split()[2] for each in log if each.sql.startswith("create")]

        def rows() -> set[tuple[object, ...]]:
            return {(table, *row) for table in tables for row in database.execute(f"select * from {table}")}

        def gives(entry: Entry) -> bool:
            before = set() if counts_unchanged else rows()
            try:
                cursor = database.execute(entry.text)
            except sqlite3.IntegrityError:
                return False
            if entry.rows is not None:
                return Counter(cursor.fetchall()) == Counter(map(tuple, entry.rows))
            if entry.sql.startswith("update") and not counts_unchanged:
                return entry.count == len(before - rows())
            return entry.count == cursor.rowcount

        transactions, tried = [each for each in _committed(log) if each], set()

        def goes_on(left: frozenset[int]) -> bool:
            if (state := (left, frozenset(rows()))) in tried:
                return False
            tried.add(state)
            for place in left:
                database.execute("savepoint turn")
                is_possible = all(map(gives, transactions[place])) and goes_on(left - {place})
                database.execute("rollback to turn")
                database.execute("release turn")
                if is_possible:
                    return True
            return not left

        return goes_on(frozenset(range(len(transactions))))


def _committed(log: Sequence[Entry]) -> Iterator[list[Entry]]:
    """The statements that read or changed rows, of each transaction that committed."""
    running: dict[int, list[Entry]] = {}
    for entry in log:
        own = running.setdefault(entry.session, [])
        if entry.sql.startswith(("select", "insert", "update", "delete")) and not entry.error:
            own.append(entry)
        if entry.state == "aborted":
            own.clear()
        elif entry.state == "over":
            del running[entry.session]
            if entry.sql != "rollback" and not entry.error:
                yield own
