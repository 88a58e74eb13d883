"""Tables, and random statements that use them."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from random import Random
from typing import Any


@dataclass(frozen=True)
class Workload:
    tables: dict[str, tuple[str, str]]
    """The columns and the first rows of each table."""
    draw: Callable[[str, Random, Iterator[int]], tuple[Any, ...]]
    """A statement and its parameters, for an engine of this name, and with a source of new values."""

    @property
    def setup(self) -> Iterator[str]:
        for name, (columns, rows) in self.tables.items():
            yield f"drop table if exists {name}"
            yield f"create table {name} ({columns})"
            yield f"insert into {name} values {rows}"


def _on_two_columns(engine: str, random: Random, values: Iterator[int]) -> tuple[Any, ...]:
    key, value = random.randint(1, 4), next(values) if random.random() < 0.9 else 10
    # PostgreSQL lets a transaction insert a key that another one has deleted since its snapshot, even at the level
    # serializable. That is a true anomaly, so there no deleted key is inserted again.
    inserted, deleted = (random.randint(3, 5), random.randint(1, 2)) if engine == "postgres" else (key, key)
    deletes = " and id < 3" if engine == "postgres" else ""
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
    if engine != "mariadb":
        choices += [
            ("update test set value = value + ? where id = ? returning *", 1, key),
            ("update test set value = value + ? where value < ? returning *", 5, 25),
            ("update test set value = ? where value >= ? returning *", value, 30),
        ]
    return random.choice(choices)


def _on_several_tables(engine: str, random: Random, values: Iterator[int]) -> tuple[Any, ...]:
    key, value = random.randint(1, 3), next(values)
    choices = [
        ("select * from accounts where id = ?", key),
        ("select accounts.balance as b, accounts.id from accounts where accounts.id = ? limit 1", key),
        ("select id, note from accounts where balance > ?", 15),
        ("select a.id from accounts as a where a.note is null",),
        ("select id, balance from accounts where branch = ? and balance < ?", 1, 25),
        ("select * from accounts where id = ? or id = ?", key, key + 1),
        ("select 1",),
        ("select * from members where team = ?", 1),
        ("select role from members where team = ? and person = ?", 1, key),
        ("select * from flags",),
        ("update accounts set balance = ? where id = ?", value, key),
        ("update accounts set balance = ?, note = ? where id = ?", value, value + 1, key),
        ("update accounts set note = null where id = ?", key),
        ("update accounts set note = ? where id = ? and balance = ?", value, key, 10 * key),
        ("insert into accounts (id, branch) values (?, ?)", key + 2, 1),
        ("delete from accounts where id = ?", min(key, 2)),
        ("update members set role = ? where person = ? and team = ?", value, key, 1),
        ("insert into members values (?, ?, ?)", 1, key + 1, value),
        ("insert into flags values (?)", key + 1),
        ("delete from flags where n = ?", 1),
    ]
    return random.choice(choices)


def _with_increments(engine: str, random: Random, values: Iterator[int]) -> tuple[Any, ...]:
    key = random.randint(1, 2)
    choices = [
        *[("update counters set n = n + ? where id = ?", random.randint(1, 3), key)] * 3,
        ("update counters set n = n - ? where id = ? and n >= ?", 7, key, 10),
        ("update counters set n = ? * n", 2),
        ("update counters set n = ? where id = ?", next(values), key),
        *[("select n from counters where id = ?", key)] * 2,
        ("select * from counters",),
        ("update total set n = n + ?", 1),
        ("select n from total",),
    ]
    return random.choice(choices)


TWO_COLUMNS = Workload({"test": ("id int primary key, value int", "(1, 10), (2, 20), (3, 30)")}, _on_two_columns)
SEVERAL_TABLES = Workload(
    {
        "accounts": (
            "id int primary key, branch int, balance int default 5, note int",
            "(1, 1, 10, null), (2, 1, 20, 2), (3, 2, 30, 3)",
        ),
        "members": ("role int, team int, person int, primary key (team, person)", "(7, 1, 1), (8, 1, 2), (9, 2, 1)"),
        "flags": ("n int primary key", "(1)"),
    },
    _on_several_tables,
)
INCREMENTS = Workload(
    {"counters": ("id int primary key, n int", "(1, 10), (2, 20)"), "total": ("n int", "(0)")}, _with_increments
)
