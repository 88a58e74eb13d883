"""For each bundled model a history of busy clients, and its twin in which one answer near the end is wrong."""

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget, stages
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.models.bank import bank
from splitbrain.checkers.models.model import ANY
from splitbrain.checkers.models.transactions import transactions
from splitbrain.checkers.models.versioned import versioned
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

Ask = Callable[[random.Random, object], tuple[str, Value]]
"""What a client asks for, given the state of the object."""

KEYS = ("x", "y", "z")
READS = ("read", "get", "multi_get", "dequeue")


@dataclass(frozen=True)
class Kind:
    """Histories of one model. So many of the operations crash: nobody knows whether they took effect."""

    name: str
    model: Model
    ask: Ask
    crashed: int = 0


def mixed(*either: Callable[[random.Random, object], tuple[str, Value]]) -> Ask:
    """One or the other, equally often."""
    return lambda choose, state: choose.choice(either)(choose, state)


def transfer(choose: random.Random, state: object) -> tuple[str, Value]:
    """One that the richest account can cover."""
    assert isinstance(state, tuple)
    source = max(range(6), key=state.__getitem__)
    return "transfer", (source, (source + choose.randint(1, 5)) % 6, choose.randint(1, 5))


def cas(choose: random.Random, state: object) -> tuple[str, Value]:
    """From what is there, or not."""
    there = state if isinstance(state, int) and choose.random() < 0.5 else choose.randrange(5)
    return "cas", (there, choose.randrange(5))


def version(choose: random.Random, state: object) -> tuple[str, Value]:
    """A put on the current version, or an older one."""
    assert isinstance(state, tuple)
    return "put", (choose.randrange(5), max(0, state[1] - choose.randrange(2)))


def simple(f: str, *values: Value) -> Callable[[random.Random, object], tuple[str, Value]]:
    """That function with one of the values."""
    return lambda choose, _: (f, choose.choice(values or (None,)))


def some_keys(choose: random.Random) -> list[str]:
    """At least one."""
    return choose.sample(KEYS, choose.randint(1, 3))


REGISTER = mixed(simple("read"), simple("write", *range(5)))
TRANSACTIONS = mixed(
    lambda choose, _: ("multi_get", tuple(some_keys(choose))),
    lambda choose, _: ("multi_put", tuple((key, choose.randrange(5)) for key in some_keys(choose))),
    lambda choose, _: ("swap", tuple(choose.sample(KEYS, 2))),
)
KINDS = (
    Kind("register", by_name("register"), REGISTER),
    Kind("cas-register", by_name("cas-register"), mixed(REGISTER, cas)),
    Kind("cas-register, crashed", by_name("cas-register"), mixed(REGISTER, cas), crashed=10),
    Kind("kv", by_name("kv"), mixed(simple("get"), simple("append", "a", "b"), simple("put", "a", "b"))),
    Kind("set", by_name("set"), mixed(simple("read"), simple("add", *range(20)))),
    Kind("counter", by_name("counter"), mixed(simple("read"), simple("add", *range(1, 6)))),
    Kind("queue", by_name("queue"), mixed(simple("dequeue"), lambda choose, _: ("enqueue", choose.randrange(10**9)))),
    Kind("versioned", versioned(), mixed(simple("get"), version)),
    Kind("bank", bank(6, 10), mixed(simple("read", tuple(range(6))), transfer)),
    Kind("transactions", transactions(), TRANSACTIONS),
)

FEW_VALUES = Kind("queue, 5 values", by_name("queue"), mixed(simple("dequeue"), simple("enqueue", *range(5))))
"""For the benchmark of the checker: to find out that such a history is invalid may take any time."""


def unique(f: str) -> Ask:
    """That function with a value that no other operation has."""
    return lambda choose, _: (f, choose.getrandbits(60))


CONTAINERS = (
    Kind("queue, unique", by_name("queue"), mixed(simple("dequeue"), unique("enqueue"))),
    Kind("stack, unique", by_name("stack"), mixed(simple("pop"), unique("push"))),
    Kind("priority-queue, unique", by_name("priority-queue"), mixed(simple("pop"), unique("push"))),
)


def linearizable_operations(kind: Kind, size: int, clients: int = 10, seed: int = 1) -> list[Operation]:
    """A linearizable history: each operation takes effect at some moment between its call and its return."""
    choose = random.Random(seed)
    idle = list(range(clients))
    waiting: list[int] = []
    done: list[int] = []
    operations: list[Operation] = []
    state, position, fresh = kind.model.initial, 0, clients
    crashes = set(choose.sample(range(size // 2, size), kind.crashed))
    while waiting or done or len(operations) < size:
        position += 1
        turn = choose.randrange(3)
        if turn == 0 and idle and len(operations) < size:
            f, given = kind.ask(choose, state)
            index = len(operations)
            process = idle.pop(choose.randrange(len(idle)))
            operations.append(
                Operation(
                    index=index, process=process, f=f, key=None, input=given, outcome="info", call=position,
                    return_=None, invoked=position,
                )
            )  # fmt: skip
            waiting.append(index)
        elif turn == 1 and waiting:
            index = waiting.pop(choose.randrange(len(waiting)))
            steps = kind.model.step(state, operations[index])
            if index in crashes or not steps:  # It fails for want of cover, or its client never hears of it.
                outcome, fresh = ("info", fresh + 1) if steps else ("fail", fresh)
                end = None if steps else position
                operations[index] = replace(operations[index], outcome=outcome, return_=end, completed=end)
                idle.append(fresh - 1 if steps else operations[index].process)
                continue
            output, state = max(steps, key=lambda step: step[0] is not None)
            answer = tuple(sorted(output)) if isinstance(output, frozenset) else None if output is ANY else output
            operations[index] = replace(operations[index], output=answer, outcome="ok")
            done.append(index)
        elif turn == 2 and done:
            index = done.pop(choose.randrange(len(done)))
            operations[index] = replace(operations[index], return_=position, completed=position)
            idle.append(operations[index].process)
    return operations


def with_wrong_response(kind: Kind, operations: Sequence[Operation]) -> list[Operation]:
    """The same with one answer near the end taken from an earlier operation, so that no order explains it."""
    for place in range(len(operations) * 98 // 100, len(operations)):
        late = operations[place]
        if late.f not in READS or late.outcome != "ok":
            continue
        for early in reversed(operations[: place // 2]):
            if (early.f, early.input, early.outcome) == (late.f, late.input, "ok") and early.output != late.output:
                changed = [*operations[:place], replace(late, output=early.output), *operations[place + 1 :]]
                verdict = next(stages(linearizable(kind.model), History(tuple(changed)), Budget(seconds=5)))
                if verdict.validity is Validity.INVALID:
                    return changed
                break
    raise ValueError(f"{kind.name}: any answer near the end can be explained")
