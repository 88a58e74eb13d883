"""Streams the history of closed-loop clients of a correct store to a file, in the `paired` format."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from heapq import heapreplace
from pathlib import Path
from random import Random
from typing import Any, Final

import msgspec

from .notations import seconds

WRONG_AT: Final = 0.98
UNWRITTEN: Final = 999_999_999


@dataclass(frozen=True)
class Load:
    """The parameters of a history. `kind` is a key of OBJECTS, and half of the operations are reads.

    Unique values start at `first`. With `wrong`, one read near the end returns an impossible result (not for
    `set`). With `in_seconds`, `write` converts the times from integer nanoseconds to decimal seconds.
    """

    kind: str
    operations: int
    keys: int = 1
    clients: int = 10
    first: int = 1
    wrong: bool = False
    in_seconds: bool = False


def write(load: Load, seed: int, path: Path) -> None:
    layout = seconds if load.in_seconds else iter
    with path.open("wb") as file:
        file.writelines(msgspec.json.encode(record) + b"\n" for record in layout(records(load, Random(seed))))


def records(load: Load, random: Random) -> Iterator[dict[str, Any]]:
    """The operations in the order in which they took effect."""

    def planned(client: int, free: int) -> tuple[int, int, int, int]:
        call = free + 1 + int(random.expovariate(1 / 100_000))
        latency = 100_000 + int(random.expovariate(1 / 900_000))
        return call + int(random.random() * latency), client, call, call + latency

    read, initial, change = OBJECTS[load.kind]
    states, next_value, wrong = [initial] * load.keys, load.first, load.wrong
    by_effect = sorted(planned(client, 0) for client in range(load.clients))
    for number in range(load.operations):
        _, client, call, end = by_effect[0]
        heapreplace(by_effect, planned(client, end))
        key = int(random.random() * load.keys)
        if random.random() < 0.5:
            f, argument, result, states[key] = change(random, states[key], next_value)
            next_value += 1
        else:
            f, argument, result = read, [*range(6)] if load.kind == "bank" else None, states[key]
            if wrong and number >= WRONG_AT * load.operations:
                result, wrong = _corrupt(result), False
        yield {"client": client, "op": f, "key": f"k{key}", "in": argument, "out": result, "call": call, "return": end}


def _corrupt(result: Any) -> Any:
    """Add appends that never happened, change two balances but not their total, or return an unwritten number."""
    if isinstance(result, str):
        return result + "abb" * 6
    if isinstance(result, list):
        return [result[0] + 1, result[1] - 1, *result[2:]]
    return UNWRITTEN


type Change = tuple[str, Any, Any, Any]
"""The function, input, output and next state."""


def _cas(random: Random, state: int | None, _: int) -> Change:
    new = random.randrange(5)
    if random.random() < 0.5:
        return "write", new, None, new
    expected = state if state is not None and random.random() < 0.5 else random.randrange(5)
    return "cas", (expected, new), expected == state, new if expected == state else state


def _text(is_put: bool, state: str, text: str) -> Change:
    return ("put", text, None, text) if is_put else ("append", text, None, state + text)


def _step(random: Random, state: int, _: int) -> Change:
    step = random.randint(1, 5)
    return "add", step, None, state + step


def _element(random: Random, state: list[int], _: int) -> Change:
    element = random.randrange(20 if random.random() < 0.02 else 3)
    return "add", element, None, sorted({*state, element})


def _transfer(random: Random, state: list[int], _: int) -> Change:
    source = random.choice([account for account, held in enumerate(state) if held])
    target, amount = (source + random.randint(1, 5)) % 6, random.randint(1, min(5, state[source]))
    after = [*state]
    after[source] -= amount
    after[target] += amount
    return "transfer", (source, target, amount), None, after


OBJECTS: Final[Mapping[str, tuple[str, Any, Callable[[Random, Any, int], Change]]]] = {
    "unique": ("read", None, lambda _random, _state, fresh: ("write", fresh, None, fresh)),
    "cas": ("read", None, _cas),
    "kv": ("get", "", lambda random, state, fresh: _text(random.random() < 0.2, state, f"(v,{fresh})")),
    "letters": ("get", "", lambda random, state, _: _text(random.random() < 0.1, state, random.choice("ab"))),
    "counter": ("read", 0, _step),
    "set": ("read", [], _element),
    "bank": ("read", [10] * 6, _transfer),
}
"""For each object type: its read function, its initial state, and a generator of random updates."""
