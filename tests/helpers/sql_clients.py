"""Records a bank through real clients of SQL, and writes the recording in the many ways of recorders."""

import csv
import io
import json
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from random import Random
from typing import Any

SESSIONS = 3
TRANSFERS = 4
"""Of each session."""

Record = dict[str, Any]


@dataclass
class Call:
    session: int
    sql: str
    parameters: Any
    start: int
    end: int
    rows: list[list[Any]] | None = None
    count: int = -1
    error: Exception | None = None


@dataclass
class Recording:
    """All calls, by a clock that is made up. A lossy store rolls back its first transfer, and reports a commit."""

    random: Random
    is_lossy: bool
    calls: list[Call] = field(default_factory=list)
    now: int = 1_767_607_200 * 10**9

    def tick(self) -> int:
        self.now += self.random.randint(30_000, 900_000)
        return self.now


class Recorded:
    """A connection in autocommit mode that records its statements. It is also its own cursor."""

    def __init__(self, connection: Any, session: int, recording: Recording, placeholder: str = "?") -> None:
        self.connection, self.session, self.recording, self.placeholder = connection, session, recording, placeholder
        self.real = connection.cursor()
        self.rows: list[Any] = []
        self.is_open = self.has_transfer = False

    def __getattr__(self, name: str) -> Any:
        return getattr(self.real if hasattr(self.real, name) else self.connection, name)

    def cursor(self) -> Recorded:
        return self

    def close(self) -> None:
        pass

    def commit(self) -> None:
        self.execute("commit")

    def rollback(self) -> None:
        if self.is_open:
            self.execute("rollback")

    def fetchall(self) -> list[Any]:
        rows, self.rows = self.rows, []
        return rows

    def executemany(self, sql: str, parameters: Any) -> None:
        self.execute(sql, parameters, self.real.executemany)

    def execute(self, sql: str, parameters: Any = (), send: Any = None) -> Recorded:
        recording, sql = self.recording, sql.replace("?", self.placeholder)
        is_lost = sql == "commit" and self.has_transfer and recording.is_lossy
        recording.is_lossy &= not is_lost
        recording.calls.append(call := Call(self.session, sql, parameters, recording.tick(), recording.tick()))
        if sql in ("begin", "commit", "rollback"):
            self.is_open, self.has_transfer = sql == "begin", False
        try:
            (send or self.real.execute)("rollback" if is_lost else sql, parameters)
        except Exception as error:
            call.error = error
            raise
        self.has_transfer |= sql.lower().startswith("insert into transfers")
        self.rows = self.real.fetchall() if self.real.description else []
        call.rows, call.count = [*map(list, self.rows)] if self.real.description else None, self.real.rowcount
        return self


def take_turns(scripts: list[Iterator[None]], random: Random) -> None:
    """Run the scripts step by step. A session often keeps its turn, so that some transactions commit."""
    while scripts:
        script = random.choice(scripts)
        if any(next(script, "end") for _ in range(random.randint(1, 8))):
            scripts.remove(script)


def by_hand(sessions: list[Recorded], error: type[Exception], random: Random) -> None:
    """The bank in statements that somebody has typed."""

    def transfers(db: Recorded) -> Iterator[None]:
        for number in range(TRANSFERS):
            (source, target), amount = random.sample(range(1, 6), 2), random.randint(1, 999)
            try:
                db.execute("begin")
                [(balance,)] = db.execute("select balance from accounts where id = ?", [source]).fetchall()
                yield
                db.execute("update accounts set balance = ? where id = ?", [balance - amount, source])
                yield
                db.execute("update accounts set balance = balance + ? where id = ?", [amount, target])
                db.execute("insert into transfers values (?, ?)", [10 * db.session + number, amount])
                yield
                db.commit()
            except error:
                db.rollback()
            yield

    setup = sessions[0]
    setup.execute("create table accounts (id int primary key, balance int, owner text)")
    setup.execute("create table transfers (id int primary key, amount int)")
    setup.executemany("insert into accounts values (?, ?, ?)", [[n, 1000 * n, f"owner {n}"] for n in range(1, 6)])
    take_turns([*map(transfers, sessions)], random)
    for db in sessions:
        db.execute("select * from accounts order by id")
        db.execute("select * from transfers")


def by_sqlalchemy(sessions: list[Recorded], error: type[Exception], random: Random) -> None:
    """The bank in objects, of which SQLAlchemy makes the statements."""
    import sqlalchemy as sa
    from sqlalchemy import orm

    class Base(orm.DeclarativeBase):
        pass

    class Account(Base):
        __tablename__ = "accounts"
        owner: orm.Mapped[str | None]
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        balance: orm.Mapped[int]

    class Transfer(Base):
        __tablename__ = "transfers"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        order: orm.Mapped[int]

    def transfers(engine: sa.Engine) -> Iterator[None]:
        for number in range(TRANSFERS):
            (first, second), amount = random.sample(range(1, 6), 2), random.randint(1, 999)
            with orm.Session(engine) as db:
                source = db.get_one(Account, first)
                yield
                target = db.scalars(sa.select(Account).filter_by(id=second).limit(1)).one()
                source.balance, target.balance = source.balance - amount, target.balance + amount
                db.add(Transfer(id=10 * engines.index(engine) + number, order=amount))
                with suppress(sa.exc.OperationalError):
                    db.flush()
                    yield
                    db.commit()
            yield

    engines = [sa.create_engine("sqlite://", creator=lambda db=db: db, poolclass=sa.StaticPool) for db in sessions]
    for engine in engines:
        sa.event.listen(engine, "begin", lambda connection: connection.exec_driver_sql("begin"))
    Base.metadata.create_all(engines[0])
    with orm.Session(engines[0]) as db, db.begin():
        db.add_all(Account(id=n, balance=1000 * n, owner="a" if n % 2 else None) for n in range(1, 6))
    take_turns([*map(transfers, engines)], random)
    for engine in engines:
        with orm.Session(engine) as db, db.begin():
            db.scalars(sa.select(Account).where(Account.owner.is_(None))).all()
            db.scalars(sa.select(Transfer).order_by(Transfer.id)).all()


def _date(time: int, precision: str) -> str:
    return datetime.fromtimestamp(time // 1000 / 1e6, UTC).isoformat(timespec=precision)


TIMES: list[Callable[[int, int], Record]] = [
    lambda start, end: {"start": start, "end": end},
    lambda start, end: {"start_ms": start // 10**6, "end_ms": end // 10**6},
    lambda start, end: {"started_at": _date(start, "microseconds"), "finished_at": _date(end, "microseconds")},
    lambda start, end: {"timestamp": start / 1e9, "duration_ms": (end - start) / 1e6},
    lambda start, end: {"timestamp": start // 10**6, "duration_ms": (end - start) // 10**6},
    lambda start, end: {"time": _date(end, "milliseconds"), "elapsed_ms": round((end - start) / 1e6)},
    lambda start, end: {"ts": _date(start, "seconds"), "latency_us": (end - start) // 1000},
    lambda start, end: {"start": round(start / 1e9, 3), "took": round((end - start) / 1e9, 3)},
    lambda start, end: {},
]
ERRORS: list[Callable[[Exception | None], Record]] = [
    lambda error: {"error": error and str(error)},
    lambda error: {"exception": repr(error)} if error else {},
    lambda error: {"error": {"type": type(error).__name__, "message": str(error)}} if error else {},
    lambda error: {"level": "error", "msg": str(error)} if error else {"level": "info", "msg": "statement done"},
    lambda error: {"status": "error", "message": str(error)} if error else {"status": "ok"},
    lambda error: {"ok": not error, "detail": error and str(error)},
]
NAMES = [
    ("session", "sql", "params", "rows", "rowcount"),
    ("conn", "query", "args", "result", "affected_rows"),
    ("thread", "text", "bindings", "output", "count"),
]


def records_of(recording: Recording, random: Random) -> list[Record]:
    """The calls, with one way each to write times, errors and the names of fields."""
    times, errors, names = map(random.choice, (TIMES, ERRORS, NAMES))
    return [
        dict(zip(names, (each.session, each.sql, each.parameters, each.rows, each.count), strict=True))
        | errors(each.error)
        | times(each.start, each.end)
        for each in recording.calls
    ]


def as_lines(records: list[Record]) -> str:
    return "\n".join(map(json.dumps, records))


def as_table(records: list[Record]) -> str:
    text = io.StringIO()
    writer = csv.DictWriter(text, [*{name: None for each in records for name in each}])
    writer.writeheader()
    for each in records:
        writer.writerow({n: json.dumps(v) if isinstance(v, list | tuple | dict) else v for n, v in each.items()})
    return text.getvalue()
