"""Runs random interleavings of transactions on an engine, and records them in three ways."""

import csv
import io
import json
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from random import Random
from typing import Any

from sql_engines import Engine
from sql_workloads import TWO_COLUMNS, Workload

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


def interleaving(
    engine: Engine, level: str, random: Random, workload: Workload = TWO_COLUMNS, *, begins: bool = True
) -> list[Entry]:
    """The log of a few sessions that take turns at random. A session that waits for a lock loses its turns.

    Without `begins`, the driver begins the transactions.
    """
    clock, log = count(1), list[Entry]()

    def execute(session: int, sql: str, *parameters: int) -> None:
        log.append(_executed(engine, connections[session], session, sql, parameters, clock))

    with ExitStack() as stack:
        connections = [stack.enter_context(closing(engine.connect())) for _ in range(SESSIONS)]
        pool = stack.enter_context(ThreadPoolExecutor(SESSIONS))
        for statement in workload.setup:
            execute(0, statement)
        if not begins:
            execute(0, "commit")
        for session in range(SESSIONS) if engine.setting else ():
            execute(session, engine.setting.format(level))
        draw = partial(workload.draw, engine.name, random, count(100, 10))
        scripts = {session: _script(draw, random, session, log) for session in range(SESSIONS)}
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
        for table in workload.tables:
            execute(0, f"select * from {table}")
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
    draw: Callable[[], tuple[Any, ...]], random: Random, session: int, log: list[Entry]
) -> Iterator[tuple[Any, ...]]:
    """The statements of a session. After an error it rolls back, or goes on as a careless program does."""

    def last() -> Entry:
        return next(each for each in reversed(log) if each.session == session)

    for _ in range(2):
        if random.random() < 0.2:
            yield draw()
            continue
        yield ("begin",)
        end = "rollback" if random.random() < 0.15 else "commit"
        for _ in range(random.randint(1, 3)):
            yield draw()
            if last().error and random.random() < 0.5:
                end = "rollback"
                break
        yield (end,)
        while last().state == "open" and random.random() < 0.7:  # SQLite keeps a transaction whose commit was refused
            if random.random() < 0.6:
                yield draw()
            yield ("commit",)
        if last().state == "open":
            yield ("rollback",)


def mutated(log: Sequence[Entry], random: Random) -> list[Entry]:
    """The log with one other answer, as a faulty engine might give it."""
    answered = [each for each in log if not each.error and each.sql.startswith(("select", "update", "delete"))]
    entry = random.choice(answered)
    if entry.rows is None:
        other = abs(entry.count - 1)
        changed = replace(entry, count=other, tag=entry.tag and f"{entry.tag[:6]} {other}")
    else:
        others = [each.rows for each in answered if each.rows and _columns(each) == _columns(entry)]
        rows = random.choice([entry.rows[1:], *others])
        changed = replace(entry, rows=rows, count=len(rows), tag=entry.tag and f"{entry.tag[:6]} {len(rows)}")
    return [changed if each is entry else each for each in log]


def _columns(entry: Entry) -> str:
    """What a statement returns, as in `* from test`."""
    return entry.sql.partition(" where")[0] if entry.sql.startswith("select") else entry.sql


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
        (
            each.session,
            each.text,
            each.count if each.rows is None else json.dumps(each.rows),
            each.error,
            each.start,
            each.end,
        )
        for each in log
    ]
    return _table(",", [("session", "statement", "result", "error", "start", "end"), *rows])


def from_console(log: Sequence[Entry], engine: Engine) -> str:
    """TSV without times, with what a console prints: values as texts, and sentences for counts and errors."""

    def printed(entry: Entry) -> str:
        if entry.error:
            return f"ERROR: {entry.error.splitlines()[0]}"
        if entry.rows:
            return json.dumps([[cell if cell is None else str(cell) for cell in row] for row in entry.rows])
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
