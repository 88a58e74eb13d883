"""The conventions by which Jepsen's tests write the values of their operations.

* `[key value]`, where a test has many keys (`jepsen.independent`). An operation without a key belongs to every key.
* `[version value]`, of a register whose database counts versions: see the model `versioned-register`.
* `[[:r key nil] [:w key value]]`, whatever the operation is called: the steps of a transaction.
* The value of an `ok` is the answer, or the input again where there is none. A compare-and-set that is `ok` has set.
"""

from array import array
from collections.abc import Iterable, Mapping, Sequence
from itertools import count
from typing import Any, Final, TypeGuard

from msgspec.structs import replace

from ....errors import HistoryError
from ...column_functions import distinct, picked
from ...column_functions import kinds as distinct_rows
from ...columns import OUTCOMES, Columns
from ...event import Event, Invocation, NemesisEvent
from ...history import History
from ...operation import Value
from ..vocabulary import COUNTING, READING, WRITING, operation
from .forms import key_of

READS: Final = frozenset(("read", "get"))
"""Functions that only ask. What they answer is an answer, even if it is what they were given."""

TXN: Final = "txn"

_STEPS: Final = frozenset(("r", "w", "append"))
"""How the steps of a transaction are called."""

_OK: Final = OUTCOMES.index("ok")
_FAIL: Final = OUTCOMES.index("fail")

MOST: Final = 1_000_000
"""How many operations may be made of those without a key."""


class MisreadError(HistoryError):
    """An operation makes no sense, for the reason given. `rank` is the position of the event at fault."""

    def __init__(self, reason: str, rank: int) -> None:
        self.rank = rank
        super().__init__(reason)


def understood(
    said: Columns,
    outright: Sequence[int],
    has_keys: bool,
    nemesis: Sequence[NemesisEvent],
    warnings: Sequence[str],
    names: Mapping[str, str] = {},
) -> History:
    """Make a history of operations whose inputs and outputs are still Jepsen's raw `:value`s.

    `outright` is true of each operation whose output was in a field of its own, and is taken as it is. `has_keys` says
    that keys were in a field of their own: then no value holds a key or a version. `names` has the usual names of
    operations. Raises `MisreadError`.
    """
    keyed = said if has_keys else _with_keys(said)
    plain, has_versions = (said, False) if has_keys else _with_versions(keyed)
    if not has_versions:
        plain = _with_answers(plain if has_keys else _with_transactions(plain), outright, names)
    history = History.from_columns(plain, nemesis, warnings)
    if keyed is said:
        return history
    columns = history.columns
    everywhere = [row for row, key in enumerate(columns.key) if not key and _tells(columns, row)]
    return _on_every_key(history, everywhere) if everywhere else history


def numbered(values: list[Value], value: Value) -> int:
    """A number for the value, which is added to the values of some columns."""
    values.append(value)
    return 0 if value is None else len(values) - 1


def _asked(said: Columns) -> Iterable[tuple[Value, Value]]:
    """Each function with each of its inputs."""
    values = said.values
    return ((values[said.f[row]], values[said.input[row]]) for row in distinct_rows(said.f, said.input)[1])


def _with_keys(said: Columns) -> Columns:
    """With the keys taken out of inputs and answers, if they are there; else the very same."""
    if not _have_keys(said):
        return said
    values = [*said.values]
    keys: dict[Value, int] = {}
    key, rest = [0] * len(said.values), list(range(len(said.values)))
    for number in sorted({*said.input, *said.output}):
        value = said.values[number]
        if _is_pair(value):
            name = key_of(value[0])
            key[number] = keys.get(name) or keys.setdefault(name, numbered(values, name))
            rest[number] = numbered(values, value[1])
    asked = {key[number] for number in said.input}
    owner = array("i", map(key.__getitem__, said.input))
    for row, answer in enumerate(said.output):
        if not owner[row] and key[answer] in asked:
            owner[row] = key[answer]
    answers = zip(owner, said.output, strict=True)
    return replace(
        said,
        key=owner,
        input=array("i", map(rest.__getitem__, said.input)),
        output=array("i", [rest[answer] if key[answer] == own else answer for own, answer in answers]),
        values=values,
    )


def _have_keys(said: Columns) -> bool:
    """Whether values are pairs of key and value.

    Anybody may write pairs, and a compare-and-set has one anyway. Only where keys are in use do operations that take
    no input, such as reads, have one: `[key nil]`. Where there are none of these, all must look like keys and values.
    """
    simple, shown = True, False
    for f, value in _asked(said):
        if not _is_pair(value):
            simple = False
        elif operation(str(f)) == "cas" and not _is_couple(value[1]):
            return False
        elif value[1] in (None, (None, None)) and operation(str(f)) not in WRITING | {"acquire", "release"}:
            shown = True
        elif type(value[0]) not in (int, str):
            simple = False
    answers = (said.values[number] for number in distinct(said.output))
    return shown or (simple and all(answer is None or _is_pair(answer) for answer in answers))


def _with_versions(said: Columns) -> tuple[Columns, bool]:
    """With values alone as inputs, if each comes with a version, which a client knows only once it is answered.

    True where answers tell versions: then a read has answered version and value, and others the version they made.
    """
    if not said.functions <= {"read", "write", "cas"}:
        return said, False
    values = said.values
    given = [value for _, value in _asked(said) if value is not None]
    if not given or not all(_is_couple(value) and value[0] is None for value in given):
        return said, False
    if any(f == "cas" and not _is_couple(_part(value, 1)) for f, value in _asked(said)):  # a cas from nil
        return said, False
    answers = [values[number] for number in distinct(said.output) if number]
    if not all(_is_couple(value) and (value[0] is None or type(value[0]) is int) for value in answers):
        return said, False
    more = [*values]
    plain = {number: numbered(more, _part(values[number], 1)) for number in {*said.input, *said.output}}
    version = {number: numbered(more, _part(values[number], 0)) for number in distinct(said.output)}
    reads = {number for number in distinct(said.f) if values[number] in READS}
    rows = list(zip(said.f, said.output, strict=True))
    told = any(answer for f, answer in rows if f in reads) and any(
        version[answer] for f, answer in rows if f not in reads
    )
    if told:
        output = array("i", [answer if f in reads else version[answer] for f, answer in rows])
    else:
        output = array("i", map(plain.__getitem__, said.output))
    inputs = array("i", map(plain.__getitem__, said.input))
    return replace(said, input=inputs, output=output, values=more), told


def _with_transactions(said: Columns) -> Columns:
    """With the usual name for functions of others that are asked for nothing but steps of transactions."""
    steps = dict.fromkeys(said.functions - {TXN, "read", "write"}, True)
    for f, value in _asked(said):
        if steps.get(str(f)) and not _are_steps(value):
            steps[str(f)] = False
    if not any(steps.values()):
        return said
    values = [*said.values]
    txn = numbered(values, TXN)
    names = {number: txn if steps.get(str(said.values[number])) else number for number in distinct(said.f)}
    return replace(said, f=array("i", map(names.__getitem__, said.f)), values=values)


def _with_answers(said: Columns, outright: Sequence[int], names: Mapping[str, str]) -> Columns:
    """With outputs that are answers, in place of inputs that were written again; and with transfers as triples."""
    values = [*said.values]
    true, value = numbered(values, True), said.values
    kinds = {f: names.get(str(value[f])) or operation(str(value[f])) for f in distinct(said.f)}
    repeating = {f for f, kind in kinds.items() if kind not in READING | {TXN, "exchange", "fetch-add"}}
    sums = {f for f, kind in kinds.items() if kind in COUNTING | {"add"}}
    unsure = sums | {f for f in repeating if kinds[f] not in WRITING | {"cas", "acquire", "release", "transfer"}}
    columns = said.f, said.input, said.output, said.outcome, array("B", outright)
    alike, first = distinct_rows(*columns)
    rows = [*zip(first, *(picked(column, first) for column in columns), strict=True)]
    for _, f, given, answer, _, _ in rows if unsure else ():
        if f in unsure and answer and value[answer] != value[given] and (f not in sums or type(value[answer]) is int):
            repeating -= sums if f in sums else {f}
    compared = {f for f, kind in kinds.items() if kind == "cas"}
    output = picked(said.output, first)
    for place, (row, f, given, answer, outcome, stands) in enumerate(rows):
        if f in compared and not _is_couple(value[given]):
            why = f"the input of cas is {value[given]!r}: it must be the list [expected, new]"
            raise MisreadError(why, said.call[row])
        if f in repeating and outcome == _OK and not stands and (answer in (0, given) or value[answer] == value[given]):
            output[place] = true if f in compared else 0
    if "transfer" in kinds.values():
        maps: Any = {
            each: value[each] for each in distinct(said.input) if _names(value[each]) == ["amount", "from", "to"]
        }
        triples = {
            each: numbered(values, (source[1], target[1], amount[1])) for each, (amount, source, target) in maps.items()
        }
        said = replace(said, input=array("i", map(triples.get, said.input, said.input)))
    return replace(said, output=picked(output, alike), values=values)


def _names(value: Value) -> list[Value]:
    return [_is_couple(each) and each[0] for each in value] if isinstance(value, tuple) else []


def _tells(columns: Columns, row: int) -> bool:
    """Whether the operation may have done something, or said something."""
    asks = columns.values[columns.f[row]] in READS
    return columns.outcome[row] != _FAIL and not (asks and not columns.output[row])


def _on_every_key(history: History, rows: Sequence[int]) -> History:
    """The history with one operation for every key in place of each of these, on processes of their own."""
    keys = [key for key in history.by_key() if key is not None]
    if len(keys) * len(rows) > MOST:
        why = f"{len(rows)} operations have no key, and each would be on every one of {len(keys)} keys"
        raise MisreadError(f"{why}: leave them out, or write their keys", history.operations[rows[0]].call)
    numbers = count(len(history))
    processes = count(1 + max(operation.process for operation in history))
    copies = {row: [(next(numbers), next(processes), key) for key in keys] for row in rows}

    def events() -> Iterable[Event]:
        for event in history.events():
            if isinstance(event, NemesisEvent) or event.operation not in copies:
                yield event
                continue
            for number, process, key in copies[event.operation]:
                if isinstance(event, Invocation):
                    yield replace(event, operation=number, process=process, key=key)
                else:
                    yield replace(event, operation=number, process=process)

    why = f"operations without a key belong to every key: {len(rows)}, each is there {len(keys)} times"
    return History.from_events(events(), (*history.warnings, why))


def _is_pair(value: Value) -> TypeGuard[tuple[Value, Value]]:
    """Whether it can be a key with its value."""
    return isinstance(value, tuple) and len(value) == 2 and value[0] is not None


def _is_couple(value: Value) -> TypeGuard[tuple[Value, Value]]:
    return isinstance(value, tuple) and len(value) == 2


def _part(value: Value, place: int) -> Value:
    return value[place] if _is_couple(value) else value


def _are_steps(value: Value) -> bool:
    """Whether the value is a list of steps of a transaction, such as `[r key nil]`."""
    return isinstance(value, tuple) and bool(value) and all(map(_is_step, value))


def _is_step(value: Value) -> bool:
    return isinstance(value, tuple) and len(value) == 3 and value[0] in _STEPS
