"""Histories of small objects, each with the verdict of the reference engine.

Clients call, operations take effect, answers come back, all at random moments; in some histories a few answers are
those of an earlier state. Whether these are still possible is for porcupine-py to say, with the steps below: neither
Splitbrain's models nor what reads files has a part in it.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache
from random import Random
from typing import Any, Final

from splitbrain.checkers import porcupine

type State = Hashable
type Step = Callable[[Any, Call], tuple[Any, State]]


@dataclass(frozen=True)
class Call:
    """An operation that a client recorded. Of an unknown outcome `returned` is when the client gave up."""

    client: int
    f: str
    key: str | int | None
    input: Any
    answer: Any = None
    outcome: str = "ok"
    called: int = 0
    returned: int = 0


@dataclass(frozen=True)
class Options:
    """What the recorder decides about the history."""

    values: Sequence[Any]
    """What is written."""
    keys: Sequence[str | int | None]
    unknown: float
    """How many operations nobody answered."""
    tells_sum: bool
    """Whether a counter answers its sum when it is changed."""
    refuses: bool
    """Whether a compare-and-set or a lock that said no counts as refused, and not as answered with false."""
    amounts: bool
    """Whether a counter is changed by a number that is given."""


ACCOUNTS: Final = ("A", "B", "C")


def _register(state: Any, call: Call) -> tuple[Any, State]:
    if call.f in ("read", "get"):
        return state, state
    if call.f == "cas":
        expected, new = call.input
        return (True, new) if state == expected else (False, state)
    return None, call.input  # None for a delete


def _counter(state: Any, call: Call) -> tuple[Any, State]:
    if call.f == "read":
        return state, state
    change = 1 if call.input is None else call.input
    total = state - change if call.f == "decr" else state + change
    return total, total


def _queue(state: Any, call: Call) -> tuple[Any, State]:
    if call.f == "enqueue":
        return None, (*state, call.input)
    return (state[0], state[1:]) if state else (None, state)


def _set(state: Any, call: Call) -> tuple[Any, State]:
    return (sorted(state, key=str), state) if call.f == "read" else (None, state | {call.input})


def _lock(state: Any, call: Call) -> tuple[Any, State]:
    if call.f == "acquire":
        return (True, call.client) if state is None else (False, state)
    return (True, None) if state == call.client else (False, state)


def _bank(state: Any, call: Call) -> tuple[Any, State]:
    balances = dict(state)
    if call.f == "read":
        return balances, state
    source, target, amount = call.input
    if balances[source] < amount:
        return False, state
    balances[source] -= amount
    balances[target] += amount
    return True, tuple(balances.items())


@dataclass(frozen=True)
class Object:
    """What the object does, what it holds at first, and what it is asked, as often as it stands there."""

    step: Step
    initial: State
    asked: str


OBJECTS: Final = {
    "register": Object(_register, None, "read read write"),
    "cas-register": Object(_register, None, "read read write cas cas"),
    "kv": Object(_register, None, "get get get put put delete"),
    "counter": Object(_counter, 0, "read read inc inc add decr"),
    "queue": Object(_queue, (), "enqueue dequeue"),
    "set": Object(_set, frozenset(), "add read"),
    "lock": Object(_lock, None, "acquire release"),
    "bank": Object(_bank, (("A", 10), ("B", 10), ("C", 10)), "read transfer transfer"),
}


def random_history(name: str, random: Random, options: Options) -> tuple[list[Call], bool]:
    """A history of such an object, by the time of the calls, and whether it is linearizable."""
    wanted = random.random() < 0.5
    for _ in range(8):
        calls = list(_recorded(OBJECTS[name], random, options, 0.0 if wanted else 0.4))
        if (verdict := is_linearizable(name, calls)) == wanted:
            break
    return calls, verdict


def _recorded(what: Object, random: Random, options: Options, stale: float) -> Iterator[Call]:
    """Each operation when it ends."""
    states: dict[Any, list[State]] = {key: [what.initial] for key in options.keys}
    idle, time = list(range(random.randint(2, 4))), 0
    values = [*options.values]
    running: list[tuple[Call, bool]] = []  # and whether it took effect
    left = random.randint(5, 12)
    if what.step is _bank:  # The first to read says what there was.
        left -= 1
        yield Call(0, "read", options.keys[0], None, dict(what.initial), called=1, returned=2)  # type: ignore[call-overload]
        time = 2
    while running or left:
        time += 1
        if idle and left and random.random() < 0.6 / (1 + len(running)):
            left -= 1
            client = idle.pop(random.randrange(len(idle)))
            call = _random_call(what, random, options, client, states, values)
            running.append((replace(call, called=time), False))
            continue
        if not running:
            continue
        call, done = running.pop(random.randrange(len(running)))
        if not done:
            past = states[call.key]
            answer, state = what.step(past[-1], call)
            if random.random() < stale:
                answer, _ = what.step(random.choice(past), call)
            past.append(state)
            running.append((replace(call, answer=answer), True))
            continue
        idle.append(call.client)
        yield _with_outcome(what, replace(call, returned=time), options, random.random() < options.unknown)


def _random_call(
    what: Object, random: Random, options: Options, client: int, states: dict[Any, list[State]], values: list[Any]
) -> Call:
    key = random.choice(options.keys)
    f = random.choice(what.asked.split())
    state: Any = states[key][-1]
    if what.step is _lock:
        held = [each for each, past in states.items() if past[-1] == client]
        return Call(client, "release", held[0], None) if held else Call(client, "acquire", key, None)
    if f == "transfer":
        source, target = random.sample(ACCOUNTS, 2)
        return Call(client, f, key, (source, target, random.randint(1, 6)))
    if what.step is _counter:
        f = {"add": "add", "inc": "add", "decr": "decr"}.get(f, f) if options.amounts else f.replace("add", "inc")
        return Call(client, f, key, random.randint(1, 9) if options.amounts and f != "read" else None)
    if f in ("read", "get", "delete", "dequeue"):
        return Call(client, f, key, None)
    value = values.pop(0)
    if f == "cas":
        expected = state if state is not None and random.random() < 0.7 else random.choice(options.values)
        return Call(client, f, key, (expected, value))
    return Call(client, f, key, value)


def _with_outcome(what: Object, call: Call, options: Options, unanswered: bool) -> Call:
    """The operation as its client recorded it."""
    if unanswered and what.step is not _lock:
        return replace(call, answer=None, outcome="info")
    if what.step is _counter and call.f != "read" and not options.tells_sum:
        return replace(call, answer=None)
    refused = call.answer is False and (options.refuses or call.f in ("transfer", "acquire", "release"))
    return replace(call, answer=None, outcome="fail") if refused else call


def is_linearizable(name: str, calls: Sequence[Call]) -> bool:
    """Whether porcupine-py finds an order of these calls that the object allows."""
    operations = [
        porcupine.Operation(
            client_id=number,  # one client's calls never touch, so their times say all
            input=call,
            call=call.called,
            output=None,
            return_=call.returned if call.outcome == "ok" else None,
        )
        for number, call in enumerate(calls)
        if call.outcome != "fail"
    ]
    return porcupine.check_operations(_model(name), operations) == porcupine.CheckResult.OK


@cache
def _model(name: str) -> porcupine.Model:
    what = OBJECTS[name]

    def step(state: State, call: Call, _output: Any) -> tuple[bool, State]:
        answer, following = what.step(state, call)
        if call.outcome == "ok" and answer != call.answer and not (what.step is _counter and call.answer is None):
            return False, state
        return True, following

    def by_key(operations: Sequence[porcupine.Operation]) -> list[list[porcupine.Operation]]:
        return [
            [each for each in operations if each.input.key == key] for key in {each.input.key for each in operations}
        ]

    return porcupine.Model(init=lambda: what.initial, step=step, partition=by_key)
