"""In every notation, the verdicts on one file agree across levels, and only a file with times has real-time claims."""

import json
import re
import struct
from collections.abc import Callable
from itertools import combinations, permutations
from random import Random
from typing import NamedTuple

import pytest

import splitbrain
from splitbrain.checkers.transactions import levels
from splitbrain.errors import NoTimesError


class Step(NamedTuple):
    """An operation, or a transaction of one step. The steps of a history do not overlap."""

    client: int
    op: str
    key: int
    value: int | None


def random_steps(random: Random) -> list[Step]:
    """Unique writes, and reads of any value of their key."""
    slots = [(random.randrange(2), random.random() < 0.5, random.randrange(2)) for _ in range(5)]
    slots = [(0, True, 0), (1, False, 0), *slots]
    random.shuffle(slots)
    values = [[None, *(n for n, (_, writes, k) in enumerate(slots, 1) if writes and k == key)] for key in range(2)]
    return [
        Step(client, "write", key, n) if writes else Step(client, "read", key, random.choice(values[key]))
        for n, (client, writes, key) in enumerate(slots, 1)
    ]


def has_sequential_order(steps: list[Step]) -> bool:
    """Try every interleaving of the clients."""

    def is_legal(clients: tuple[int, ...]) -> bool:
        pending = {client: iter([step for step in steps if step.client == client]) for client in {*clients}}
        state: dict[int, int | None] = {}
        for step in (next(pending[client]) for client in clients):
            if step.op == "write":
                state[step.key] = step.value
            elif state.get(step.key) != step.value:
                return False
        return True

    return any(map(is_legal, {*permutations(step.client for step in steps)}))


def json_lines(records) -> str:
    return "".join(json.dumps(record) + "\n" for record in records)


def operations(steps):
    return [{"client": s.client, "op": s.op, "key": f"k{s.key}", "value": s.value} for s in steps]


def transactions(steps):
    return [{"session": s.client, "ops": [[s.op[0], s.key, s.value]]} for s in steps]


def statements(steps):
    def statement(s: Step) -> dict:
        if s.op == "write":
            return {"sql": f"update t set v = {s.value} where id = {s.key}", "rows": 1}
        return {"sql": f"select v from t where id = {s.key}", "rows": [[s.value or 0]]}

    setup = ("create table t (id int primary key, v int)", "insert into t values (0, 0), (1, 0)")
    return [*({"session": 9, "sql": sql} for sql in setup), *({"session": s.client} | statement(s) for s in steps)]


def timed(records):
    return [record | {"start": 10 * n + 1, "end": 10 * n + 5} for n, record in enumerate(records)]


def table(records) -> str:
    rows = [records[0], *(record.values() for record in records)]
    return "".join(",".join("" if cell is None else str(cell) for cell in row) + "\n" for row in rows)


def edn(steps, types, *, as_transactions=False) -> str:
    def event(s: Step, type_: str) -> str:
        value = "nil" if s.value is None or (s.op, type_) == ("read", "invoke") else s.value
        body = (
            f":txn, :value [[:{s.op[0]} {s.key} {value}]]" if as_transactions else f":{s.op}, :value [{s.key} {value}]"
        )
        return f"{{:type :{type_}, :process {s.client}, :f {body}}}\n"

    return "".join(event(step, type_) for step in steps for type_ in types)


def sessions(steps):
    return [[step for step in steps if step.client == client] for client in range(2)]


def dbcop_text(steps) -> str:
    def text(s: Step) -> str:
        return f"[k{s.key}{':=' if s.op == 'write' else '=='}{s.value or '?'}]\n"

    return "---\n".join("".join(map(text, session)) for session in sessions(steps))


def bincode(steps) -> bytes:
    header = bytes(40) + (struct.pack("<Q", 2) + b"db") * 3 + struct.pack("<Q", 2)
    return header + b"".join(
        struct.pack("<Q", len(session))
        + b"".join(struct.pack("<Q?QQ??", 1, s.op == "write", s.key, s.value or 0, True, True) for s in session)
        for session in sessions(steps)
    )


class Notation(NamedTuple):
    write: Callable[[list[Step]], str | bytes]
    has_transactions: bool
    has_times: bool


NOTATIONS = {
    "records": Notation(lambda steps: json_lines(timed(operations(steps))), False, True),
    "records without times": Notation(lambda steps: json_lines(operations(steps)), False, False),
    "table": Notation(lambda steps: table(timed(operations(steps))), False, True),
    "table without times": Notation(lambda steps: table(operations(steps)), False, False),
    "jepsen": Notation(lambda steps: edn(steps, ("invoke", "ok")), False, True),
    "jepsen completions": Notation(lambda steps: edn(steps, ("ok",)), False, False),
    "transactions": Notation(lambda steps: json_lines(timed(transactions(steps))), True, True),
    "transactions without times": Notation(lambda steps: json_lines(transactions(steps)), True, False),
    "elle": Notation(lambda steps: edn(steps, ("invoke", "ok"), as_transactions=True), True, True),
    "elle completions": Notation(lambda steps: edn(steps, ("ok",), as_transactions=True), True, False),
    "sql": Notation(lambda steps: json_lines(timed(statements(steps))), True, True),
    "sql without times": Notation(lambda steps: json_lines(statements(steps)), True, False),
    "plume": Notation(
        lambda steps: "".join(f"{s.op[0]}({s.key},{s.value or 0},{s.client},{n})\n" for n, s in enumerate(steps)),
        True,
        False,
    ),
    "dbcop": Notation(dbcop_text, True, False),
    "bincode": Notation(bincode, True, False),
}

# Each level implies all later ones. None is the default.
OPERATION_LEVELS = ("linearizable", None, "sequential", "session-guarantees", "causal")
TRANSACTION_LEVELS = (levels.STRICT, None, "strong-session-serializable", "causal", "read-committed")

REAL_TIME_CLAIM = r"(?i)lineariz|real.?time|strict|strong (?!session)|acknowledged|stalest"


@pytest.mark.slow
@pytest.mark.parametrize("name", NOTATIONS)
def test_verdicts_agree_across_levels(name, tmp_path, cli, share):
    notation, path = NOTATIONS[name], tmp_path / "history"
    chain = TRANSACTION_LEVELS if notation.has_transactions else OPERATION_LEVELS
    for seed in range(round(60 * share)):
        steps = random_steps(Random(f"{name} {seed}"))
        content = notation.write(steps)
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        results = {level: cli("check -v", path, *(("--level", level) if level else ())) for level in chain}
        codes = [result.exit_code for result in results.values()]
        assert (0, 1) not in combinations(codes, 2), (steps, codes)
        if "sql" not in name:  # A row's first value is written by a third session.
            assert codes[2] == (0 if has_sequential_order(steps) else 1), steps
        if not notation.has_times:
            assert codes[0] != 0
            verdicts = (result for result in results.values() if result.exit_code in (0, 1))
            lines = [line for result in verdicts for line in result.stdout.replace(str(path), "").splitlines()]
            assert not [line for line in lines if re.search(REAL_TIME_CLAIM, line) and "note:" not in line]


@pytest.mark.parametrize("option", ["", "--level linearizable", "--workload register", "--model register"])
def test_keys_without_times_are_checked_together(option, tmp_path, cli):
    steps = [Step(0, "write", 0, 1), Step(0, "read", 1, None), Step(1, "write", 1, 1), Step(1, "read", 0, None)]
    (tmp_path / "h.edn").write_text(edn(steps, ("ok",)))
    cli(f"check {option}", tmp_path / "h.edn", expect=1)


@pytest.mark.parametrize(
    ("records", "level"),
    [
        (transactions([Step(1, "write", 0, 1), Step(2, "read", 0, None), Step(2, "read", 0, 1)]), "causal"),
        (transactions([Step(1, "write", 0, 1), Step(2, "read", 0, 1)]), "causal"),
        ([{"client": "a", "op": "enqueue", "value": 1}, {"client": "b", "op": "dequeue", "value": 1}], "sequential"),
        # The value is written twice, which needs a search.
        (
            transactions([Step(1, "read", 0, 1), Step(2, "write", 0, 1), Step(3, "write", 0, 1)]),
            "strong-session-serializable",
        ),
    ],
)
def test_line_order_is_not_real_time(records, level, tmp_path):
    (tmp_path / "history").write_text(json_lines(records))
    verdict = splitbrain.check(tmp_path / "history", level=level)
    assert verdict
    assert not re.search(REAL_TIME_CLAIM, verdict.reason)


def test_python_advice_names_the_level():
    with pytest.raises(NoTimesError, match="level='sequential'"):
        splitbrain.check(operations([Step(1, "write", 0, 1), Step(2, "read", 0, 1)]))


def test_one_field_as_start_and_end_gets_a_warning(tmp_path, cli):
    (tmp_path / "h.csv").write_text("client,op,key,value,time\na,write,x,1,1\na,write,x,2,3\nb,read,x,1,4\n")
    result = cli("check --fields call=time,return=time", tmp_path / "h.csv", expect=1)
    assert "`time` is both the start and the end" in result.stdout
