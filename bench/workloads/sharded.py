"""Strings in a sharded store, while its configuration changes: groups join and leave, shards are moved.

Clients request these changes like any other operation, on a separate key. Checkers judge the strings, and the system's
monitors watch the changes.
"""

import random
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count, cycle

from ...checkers.checker import Budget, Checker, stages
from ...checkers.linearizability import linearizable
from ...checkers.models import kv
from ...checkers.models.model import Model
from ...checkers.verdict import Verdict
from ...histories.history import History
from ...systems.sharded.configuration import SHARDS
from ...systems.sharded.messages import NEWEST
from ...systems.sharded.system import GROUPS
from ..definition.generators import Generator, Mix, PerKey, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names

CONFIGURATION = "configuration"
"""The key of the orders to the shard master."""


def calls(test: Test, random: random.Random) -> Calls:
    """Strings as in the workload `kv`; about every seventh operation is an order to the shard master."""
    numbers, keys = count(1), cycle(key_names(test))

    def piece() -> str:
        return f"{next(numbers)} "

    def string() -> Generator:
        return Mix(
            random,
            (5, Repeat(lambda: Request("get"))),
            (4, Repeat(lambda: Request("append", input=piece()))),
            (1, Repeat(lambda: Request("put", input=piece()))),
        )

    return Calls(
        faults=PerKey(random, {**{key: string() for key in key_names(test)}, CONFIGURATION: orders(random)}),
        probes=(
            lambda: Request("get", next(keys)),
            lambda: Request("append", next(keys), piece()),
            lambda: Request("query", CONFIGURATION, NEWEST),
        ),
        final=tuple(Request("get", key) for key in key_names(test)),
    )


def orders(random: random.Random) -> Generator:
    """Orders to the shard master: most are moves."""

    def group() -> str:
        return random.choice(GROUPS)

    return Mix(
        random,
        (4, Repeat(lambda: Request("move", CONFIGURATION, (random.randrange(SHARDS), group())))),
        (2, Repeat(lambda: Request("join", CONFIGURATION, group()))),
        (2, Repeat(lambda: Request("leave", CONFIGURATION, group()))),
        (1, Repeat(lambda: Request("query", CONFIGURATION, NEWEST))),
    )


@dataclass(frozen=True)
class OfModel:
    """Has a checker judge the operations that the model knows, and no others."""

    model: Model
    checker: Checker

    @property
    def name(self) -> str:
        return self.checker.name

    def check(self, history: History, budget: Budget) -> Verdict:
        return self.checker.check(self._known(history), budget)

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        yield from stages(self.checker, self._known(history), budget)

    def _known(self, history: History) -> History:
        return history.with_operations(each for each in history if each.f in self.model.functions)


STRINGS: Checker = OfModel(kv(), linearizable(kv()))

WORKLOAD = Workload(
    name="sharded",
    summary="put, append and get of strings, while groups join and leave and shards move",
    calls=calls,
    checkers=(STRINGS,),
)
