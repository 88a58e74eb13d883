"""Runs random interleavings of transactions on an engine, and records them in three ways."""

import csv
import io
import json
from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from itertools import count
from random import Random
from typing import Any

from sql_engines import Engine

FIRST = {1: 10, 2: 20, 3: 30}
SESSIONS = 3


@dataclass(frozen=True)
class Entry:
    """A statement with what the driver gave for it, and the state of its transaction afterwards."""

    session: int
    sql: str
    parameters: tuple[int, ...]
    rows: list[list[int]] | None
    count: int
    error: str
    tag: str
    state: str
    start: int
    end: int

    @property
    def text(self) -> str:
        """The SQL with the parameters in it."""
        return self.sql.replace("?", "{}").format(*self.parameters)


def interleaving(engine: Engine, level: str, random: Random, *, begins: bool = True) -> list[Entry]:
    """The log of a few sessions that take turns at random. A session that waits for a lock loses its turns.

    Without `begins`, the driver begins the transactions.
    """
    clock, log = count(1), list[Entry]()

    def execute(session: int, sql: str, *parameters: int) -> None:
        log.append(_executed(engine, connections[session], session, sql, parameters, clock))

    with ExitStack() as stack:
        connections = [stack.enter_context(closing(engine.connect())) for _ in range(SESSIONS)]
        pool = stack.enter_context(ThreadPoolExecutor(SESSIONS))
        execute(0, "drop table if exists test")
        execute(0, "create table test (id int primary key, value int)")
        execute(0, "insert into test values (?, ?), (?, ?), (?, ?)", *(cell for row in FIRST.items() for cell in row))
        if not begins:
            execute(0, "commit")
        for session in range(SESSIONS) if engine.setting else ():
            execute(session, engine.setting.format(level))
        values = count(100, 10)
        scripts = {session: _script(engine, random, values, session, log) for session in range(SESSIONS)}
        if not begins:
            scripts = {session: (each for each in scripts[session] if each != ("begin",)) for session in scripts}
        running: dict[int, Future[None]] = {}
        while scripts:
            ready = [session for session in scripts if session not in running or running[session].done()]
            if not ready:
                wait([running[session] for session in scripts], return_when=FIRST_COMPLETED)
                continue
            session = random.choice(ready)
            if session in running:
                running.pop(session).result()
            if statement := next(scripts[session], None):
                running[session] = pool.submit(execute, session, *statement)
                wait([running[session]], engine.patience)
            else:
                del scripts[session]
        execute(0, "select * from test")
    return sorted(log, key=lambda each: each.start)


def _executed(
    engine: Engine, connection: Any, session: int, sql: str, parameters: tuple[int, ...], clock: Iterator[int]
) -> Entry:
    rows, error, start = None, "", next(clock)
    with closing(connection.cursor()) as cursor:
        try:
            cursor.execute(_in_style(sql, engine), parameters)
            rows = [[*row] for row in cursor.fetchall()] if cursor.description else None
        except engine.error as raised:
            error = str(raised)
        end, tag = next(clock), getattr(cursor, "statusmessage", None) or ""
        return Entry(session, sql, parameters, rows, cursor.rowcount, error, tag, engine.state(connection), start, end)


def _in_style(sql: str, engine: Engine) -> str:
    return sql if engine.placeholder == "?" else sql.replace("%", "%%").replace("?", "%s")


def _script(
    engine: Engine, random: Random, values: Iterator[int], session: int, log: list[Entry]
) -> Iterator[tuple[Any, ...]]:
    """The statements of a session. After an error it rolls back, or goes on as a careless program does."""

    def last() -> Entry:
        return next(each for each in reversed(log) if each.session == session)

    for _ in range(2):
        if random.random() < 0.2:
            yield _statement(engine, random, values)
            continue
        yield ("begin",)
        end = "rollback" if random.random() < 0.15 else "commit"
        for _ in range(random.randint(1, 3)):
            yield _statement(engine, random, values)
            if last().error and random.random() < 0.5:
                end = "rollback"
                break
        yield (end,)
        while last().state == "open" and random.random() < 0.7:  # SQLite keeps a transaction whose commit was refused
            if random.random() < 0.6:
                yield _statement(engine, random, values)
            yield ("commit",)
        if last().state == "open":
            yield ("rollback",)


def _statement(engine: Engine, random: Random, values: Iterator[int]) -> tuple[Any, ...]:
    key, value = random.randint(1, 4), next(values) if random.random() < 0.9 else 10
    # PostgreSQL lets a transaction insert a key that another one has deleted since its snapshot, even at the level
    # serializable. That is a true anomaly, so there no deleted key is inserted again.
    inserted, deleted = (random.randint(3, 5), random.randint(1, 2)) if engine.name == "postgres" else (key, key)
    deletes = " and id < 3" if engine.name == "postgres" else ""
    choices = [
        *[("select * from test where id = ?", key), ("select value from test where id = ?", key)] * 2,
        ("select * from test",),
        ("select * from test where value % 20 = ?", 0),
        ("select * from test where id between ? and ?", key, key + 1),
        *[("update test set value = ? where id = ?", value, key)] * 4,
        ("update test set value = ? where id = ? and value = ?", value, key, 10 * key),
        *[("insert into test (id, value) values (?, ?)", inserted, value)] * 2,
        ("delete from test where id = ?", deleted),
        (f"delete from test where value > ?{deletes} returning *", 25),
    ]
    if engine.name != "mariadb":
        choices += [
            ("update test set value = value + ? where id = ? returning *", 1, key),
            ("update test set value = value + ? where value < ? returning *", 5, 25),
            ("update test set value = ? where value >= ? returning *", value, 30),
        ]
    return random.choice(choices)


def mutated(log: Sequence[Entry], random: Random) -> list[Entry]:
    """The log with one other answer, as a faulty engine might give it."""
    answered = [each for each in log[3:] if not each.error and each.sql.startswith(("select", "update", "delete"))]
    entry = random.choice(answered)
    if entry.rows is None:
        changed = replace(entry, count=1 - entry.count, tag=entry.tag and f"{entry.tag[:6]} {1 - entry.count}")
    else:
        others = [each.rows for each in answered if each.rows and len(each.rows[0]) == 1 + ("*" in entry.sql)]
        rows = random.choice([entry.rows[1:], *others])
        changed = replace(entry, rows=rows, count=len(rows), tag=entry.tag and f"{entry.tag[:6]} {len(rows)}")
    return [changed if each is entry else each for each in log]


def from_cursor(log: Sequence[Entry], engine: Engine) -> str:
    """JSON Lines, with the parameters apart, the rows of `fetchall()` and the `rowcount`."""
    records = (
        {"session": each.session, "sql": _in_style(each.sql, engine), "params": each.parameters}
        | {"rows": each.rows or [], "rowcount": each.count, "error": each.error or None}
        | {"start": each.start, "end": each.end}
        for each in log
    )
    return "\n".join(map(json.dumps, records))


def as_table(log: Sequence[Entry], engine: Engine) -> str:
    """CSV, with one result: the rows if there are any, else the count."""
    rows = [
        (each.session, each.text, each.count if each.rows is None else each.rows, each.error, each.start, each.end)
        for each in log
    ]
    return _table(",", [("session", "statement", "result", "error", "start", "end"), *rows])


def from_console(log: Sequence[Entry], engine: Engine) -> str:
    """TSV without times, with what a console prints: values as texts, and sentences for counts and errors."""

    def printed(entry: Entry) -> str:
        if entry.error:
            return f"ERROR: {entry.error.splitlines()[0]}"
        if entry.rows:
            return json.dumps([[*map(str, row)] for row in entry.rows])
        if entry.rows is not None:
            return "Empty set" if engine.name == "mariadb" else "(0 rows)"
        return entry.tag or f"Query OK, {max(entry.count, 0)} rows affected"

    rows = [(f"T{each.session}", f"{each.text.upper()};", printed(each)) for each in log]
    return _table("\t", [("connection", "query", "output"), *rows])


RECORDERS = {"log.jsonl": from_cursor, "log.csv": as_table, "log.tsv": from_console}


def _table(delimiter: str, rows: Sequence[Sequence[Any]]) -> str:
    text = io.StringIO()
    csv.writer(text, delimiter=delimiter).writerows(rows)
    return text.getvalue()
