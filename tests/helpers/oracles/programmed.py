"""Small random histories of every model whose steps are said as programs, and what the table makes of them.

Operations take effect at some moment while they are open, or crash; then some answers are exchanged for others.
"""

import dataclasses
import random
from array import array
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, cast

from msgspec.structs import replace

from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.linearizability.engines.cells import cell_columns
from splitbrain.checkers.linearizability.engines.columns import Table, TableColumns, times_of
from splitbrain.checkers.linearizability.engines.search_result import ALL_RULES, PruningRule, SearchMethod
from splitbrain.checkers.linearizability.prepare import relevant
from splitbrain.checkers.linearizability.verify import is_linearization
from splitbrain.checkers.models import Model, by_name, mutable_sets
from splitbrain.checkers.models.bank import bank
from splitbrain.checkers.models.model import ANY
from splitbrain.checkers.models.multi_register import steps as steps_of
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

Ask = Callable[[random.Random], tuple[str, Value]]

VALUES: Final[tuple[Value, ...]] = (0, 1, True, None, "a", "ab", (), (1,), 1.0)
TEXTS: Final = ("", "a", "b", "ab")
KEYS: Final[tuple[Value, ...]] = ("x", "y", 3)


@dataclass(frozen=True)
class Kind:
    """A model, what clients ask of it, and answers that may stand in the place of the right ones."""

    model: Model
    ask: Ask
    wrong: tuple[Value, ...]


def random_request(**inputs: tuple[Value, ...]) -> Ask:
    """One of the functions, with one of its inputs."""
    return lambda choose: (f := choose.choice(sorted(inputs)), choose.choice(inputs[f]))


def on_keys(choose: random.Random) -> tuple[str, Value]:
    some = choose.sample(KEYS, choose.randint(1, 3))
    f = choose.choice(("multi_get", "multi_put", "swap"))
    if f == "multi_put":
        return f, tuple((key, choose.choice(VALUES)) for key in some)
    return (f, tuple(some)) if f == "multi_get" else (f, tuple(choose.sample(KEYS, 2)))


def steps(choose: random.Random) -> tuple[str, Value]:
    names = choose.choices(("r", "w", "append"), k=choose.randint(1, 3))
    return "txn", tuple(
        (name, choose.choice(("x", "y")), None if name == "r" else choose.choice((1, 2, None, (1,)))) for name in names
    )


ACCOUNTS: Final = ((0, 1, 2), (0, 1, 1), (1, 0, 4), (2, 1, 0), (1, 1, 3), (0, 2, -1))
CHANGES: Final = random_request(add=(1, 2, -1, 0), inc=(None, 2), decr=(None, 1), read=(None,))
FOUND: Final = (((0, 3), (1, 3)), ((1, 0),), ((0, 5), (1, 1), (2, 3)), ())
VERSIONS: Final = (None, (0, None), (1, 0), (2, 1), (2, None), 1)

ELEMENTS: Final = (1, 2, True, None)
SETS: Final = ((), (1,), (2, 1), (1, 1), (True, None), None)
MUTABLE_SET: Final = mutable_sets.adapt(
    by_name("set"), History([Operation(process=0, f="read", outcome="ok", output=(), call=0, return_=1)])
).model


def _bank(name: str) -> Model:
    """The generated operations are already in the notation of the model's `step`."""
    return dataclasses.replace(by_name(name), must_adapt=False)


KINDS: Final[Mapping[str, Kind]] = {
    "set": Kind(by_name("set"), random_request(add=ELEMENTS, read=(None,)), SETS),
    "mutable set": Kind(
        MUTABLE_SET,
        random_request(add=ELEMENTS, remove=ELEMENTS, contains=ELEMENTS, read=(None,)),
        (True, False, *SETS),
    ),
    "counter": Kind(by_name("counter"), CHANGES, (0, 1, 2, None, True)),
    "queue": Kind(by_name("queue"), random_request(enqueue=(1, 2, True), dequeue=(None,)), (1, 2, True, None)),
    "unordered-queue": Kind(
        by_name("unordered-queue"), random_request(enqueue=(1, 2), dequeue=(None,)), (1, 2, 3, None)
    ),
    "kv": Kind(by_name("kv"), random_request(put=TEXTS, append=TEXTS, get=(None,)), ("", "a", "ab", "ba", None, 1)),
    "bank of three": Kind(
        bank(3, 3), random_request(transfer=ACCOUNTS, read=((0, 1, 2), (1, 1), (2,))), ((3, 3, 3), (3,), 3)
    ),
    "bank:3": Kind(_bank("bank:3"), random_request(transfer=ACCOUNTS, read=(None,)), FOUND),
    "bank": Kind(_bank("bank"), random_request(transfer=ACCOUNTS, read=(None,)), FOUND),
    "bank:overdraft": Kind(
        _bank("bank:overdraft"), random_request(transfer=ACCOUNTS, read=(None,)), (*FOUND, ((1, -1),))
    ),
    "transactions": Kind(by_name("transactions"), on_keys, (("",), ("", ""), (1, "a"), (True,), None)),
    "versioned": Kind(
        by_name("versioned"),
        random_request(put=((1, 0), (2, 1), (1, 2), (2, 0)), get=(None,)),
        (True, False, *VERSIONS),
    ),
    "versioned-register": Kind(
        by_name("versioned-register"),
        random_request(write=(1, 2), cas=((None, 1), (1, 2), (2, 2)), read=(None,)),
        (True, False, 2, *VERSIONS),
    ),
    "multi-register": Kind(by_name("multi-register"), steps, ((("r", "x", 1),), (("r", "x", (1,)), ("r", "y", None)))),
}


def histories(name: str, count: int, most: int = 8) -> Iterator[list[Operation]]:
    """As many different histories of up to so many operations, always the same."""
    return histories_of(KINDS[name], name, count, most)


def histories_of(kind: Kind, seed: str, count: int, most: int) -> Iterator[list[Operation]]:
    for number in range(count):
        choose = random.Random(f"{seed} {number}")
        yield _history(kind, choose, choose.randint(1, most))


def _history(kind: Kind, choose: random.Random, size: int) -> list[Operation]:
    crash, wrong = choose.choice((0, 0, 0.3)), choose.choice((0, 0.2, 0.4))
    operations: list[Operation] = []
    waiting: list[int] = []
    done: list[int] = []
    state, position = kind.model.initial, 0
    while waiting or done or len(operations) < size:
        position += 1
        turn = choose.randrange(3)
        if turn == 0 and len(operations) < size and len(waiting) + len(done) < 4:
            f, given = kind.ask(choose)
            waiting.append(len(operations))
            operations.append(
                Operation(
                    index=len(operations), process=len(operations), f=f, input=given, outcome="info", call=position,
                    invoked=position,
                )
            )  # fmt: skip
        elif turn == 1 and waiting:
            index = waiting.pop(choose.randrange(len(waiting)))
            if choose.random() < crash:
                continue
            answered = replace(operations[index], outcome="ok", output=_answer(kind, choose, operations[index], state))
            after = kind.model.after(state, answered)
            operations[index] = answered
            state = choose.choice(after) if after else state
            done.append(index)
        elif turn == 2 and done:
            index = done.pop(choose.randrange(len(done)))
            if choose.random() < wrong:
                operations[index] = replace(operations[index], output=choose.choice(kind.wrong))
            operations[index] = replace(operations[index], return_=position, completed=position)
    return operations


def _answer(kind: Kind, choose: random.Random, operation: Operation, state: Any) -> Value:
    if kind.model.name.startswith("bank") and kind.model.initial == () and operation.f == "read":
        held = {name: amount for name, amount, least in state if least is None}
        return tuple(sorted({**dict.fromkeys((0, 1), 3), **held}.items()))
    allowed = kind.model.step(state, operation)
    output: Any = choose.choice(allowed)[0] if allowed else None
    if kind.model.name == "multi-register" and isinstance(output, tuple):
        found = iter(output[1:])  # it is in canonical form
        micros = steps_of(operation)
        return tuple((f, key, _plain(next(found)) if f == "r" else value) for f, key, value in micros)
    if isinstance(output, frozenset):
        return tuple(sorted((each[1] if isinstance(each, tuple) else each for each in output), key=repr))
    return None if output is ANY else cast("Value", output)


def _plain(value: Any) -> Value:
    return tuple(map(_plain, value[1:])) if isinstance(value, tuple) and value[0] == "tuple" else cast("Value", value)


def table_of(model: Model, operations: list[Operation]) -> TableColumns:
    """The operations for a search by the model's own steps; which of them change nothing is not found out first."""
    table = Table(model, limit=10_000)
    initial = table.state((model.initial,))
    code = array("i", map(table.code, operations))
    return TableColumns(times_of(operations), code, bytes(map(model.is_read, table.operations)), table.step, initial)


def disagreement(model: Model, operations: list[Operation]) -> tuple[bool, str]:
    """Whether the table finds an order, and what the programs got wrong, "" if nothing."""
    present = relevant(model, operations)
    expected = kernel.search(table_of(model, present))
    columns = cell_columns(model, present)
    if columns is None:
        return bool(expected.valid), ""
    for way in (SearchMethod.DEPTH, SearchMethod.BREADTH, SearchMethod.ALL):
        answer = kernel.search(columns, rules=ALL_RULES & ~PruningRule.LIVE, method=way, stall_threshold=1)
        order = [present[number].index for number in answer.order]
        if answer.valid is not expected.valid or (answer.valid and not is_linearization(model, operations, order)):
            return bool(expected.valid), f"{way.name}: {answer}, but the table: {expected}"
    if kernel.reference_search(columns) is not expected.valid:
        return bool(expected.valid), f"the reference search differs from the table: {expected}"
    found = [*expected.order]
    for numbers in (found, found[1:], found[::-1], found + found[-1:], [*range(len(present))]):
        order = [present[number].index for number in numbers]
        if kernel.is_linearization(columns, numbers) != is_linearization(model, operations, order):
            return bool(expected.valid), f"the verifiers differ on {order}"
    return bool(expected.valid), ""
