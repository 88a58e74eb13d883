"""Records a sequential execution as a concurrent history, in the JSON Lines format of the manual."""

import json
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

CLIENTS = 10
"""Step number `i` belongs to client `i % CLIENTS`."""


class Step(NamedTuple):
    """An operation and its result, in the order in which operations take effect."""

    f: str
    input: object = None
    output: object = None
    key: object = None


Execution = Callable[[int, bool], Iterator[Step]]
"""Yields about this many steps. If the flag is set, a result near the end is wrong."""


@dataclass(frozen=True)
class Case:
    """An execution, and the options of `splitbrain check` for it. `variant` tells cases with equal options apart."""

    option: str
    value: str
    execution: Execution
    variant: str = ""

    @property
    def name(self) -> str:
        return f"{self.value}, {self.variant}" if self.variant else self.value

    @property
    def arguments(self) -> list[str]:
        return [f"--{self.option}", self.value]


def write_history(path: Path, steps: Iterator[Step]) -> None:
    """Write the steps with times that make about four operations overlap."""
    rng = random.Random(1)
    with path.open("w") as file:
        for number, step in enumerate(steps):
            takes_effect = 1000 + 100 * number
            record = {
                "client": number % CLIENTS,
                "op": step.f,
                **({} if step.key is None else {"key": step.key}),
                "in": step.input,
                "out": step.output,
                "call": takes_effect - int(400 * rng.random()),
                "return": takes_effect + 1 + int(400 * rng.random()),
            }
            file.write(json.dumps(record) + "\n")


def is_late(number: int, count: int) -> bool:
    """Return whether this is the step that an invalid execution gets wrong."""
    return number == count * 9 // 10
