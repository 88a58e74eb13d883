"""A lab is a list of cases. Each case is a workload with a script, and runs on one part of the lab."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import cache, partial
from importlib import import_module
from types import ModuleType
from typing import Final

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import UsageError
from splitbrain.histories.history import History

from ..definition import catalogue
from ..definition.generators import Each
from ..definition.test import Test
from ..definition.workload import Calls, Workload
from .scenario import Scenario, run_script

LABS: Final = ("ping_pong", "exactly_once", "primary_backup", "paxos", "raft", "sharded", "transactions")
PUBLIC_SEEDS: Final = (1, 2, 3)

Constructor = tuple[str, tuple[object, ...]]
"""The name of a class of the solution, and its arguments."""
Script = Callable[[Scenario], None]


@dataclass(frozen=True)
class Part:
    """A deployment of a solution. `layout(servers)` gives the servers by name, and the client.

    `workload` names the bundled workload that has the part's operations and checkers, if there is one. `rules` makes a
    watcher that every case of the part has.
    """

    name: str
    layout: Callable[[int], tuple[Mapping[str, Constructor], Constructor]]
    workload: str = ""
    servers: int = 3
    # The watcher is called whenever simulated time advances, and may fail the case.
    rules: Callable[[Scenario], Callable[[], None]] | None = None

    def __post_init__(self) -> None:
        if not self.name.isidentifier():
            raise UsageError(f"a part cannot be called {self.name!r}: use letters, digits and underscores")


@dataclass(frozen=True, repr=False, kw_only=True)
class Case(Workload):
    """A scenario with points. `place` is its `module:attribute`, and `summary` its text in the handout."""

    part: Part
    points: int
    servers: int
    clients: int
    place: str = ""

    def test(self, system: str, seed: int, bug: str | None = None) -> Test:
        """The test that runs this case on a system: a solution, or a bundled system with the same interface."""
        return Test(
            system=system,
            workload=self.place,
            seed=seed,
            bug=bug,
            servers=self.servers,
            clients=self.clients,
            faults="none",
            beyond_tolerance=True,  # The script's faults are not weakened to fit a fault model.
        )


def case(part: Part, points: int, *, servers: int | None = None, clients: int = 2) -> Callable[[Script], Case]:
    """Turn a function that takes a `Scenario` into a case. Its docstring must state all of its requirements."""
    checkers: tuple[Checker, ...] = catalogue.workload(part.workload).checkers if part.workload else (_NoOpChecker(),)
    return lambda script: Case(
        name=script.__name__,
        summary=" ".join((script.__doc__ or "").split()),
        calls=lambda test, random: Calls(Each(()), ()),  # No generated requests: the script sends them all.
        checkers=checkers,
        script=partial(run_script, script, part.rules),
        part=part,
        points=points,
        servers=servers or part.servers,
        clients=clients,
    )


@cache
def cases_of(lab: str) -> tuple[Case, ...]:
    """The public cases of a lab. Raises UsageError if there is no such lab."""
    if lab not in LABS:
        raise UsageError(f"there is no lab {lab!r}: choose from {', '.join(LABS)}, or pass a lab's folder")
    return cases_in(import_module(f".cases.{lab}", __package__))


def cases_in(module: ModuleType) -> tuple[Case, ...]:
    """The cases of a module, in the order of their definitions."""
    cases = [(name, value) for name, value in vars(module).items() if isinstance(value, Case)]
    return tuple(replace(case, name=name, place=f"{module.__name__}:{name}") for name, case in cases)


def numbered(prefix: str, count: int) -> tuple[str, ...]:
    """Names such as s1, s2, s3."""
    return tuple(f"{prefix}{number}" for number in range(1, count + 1))


class _NoOpChecker:
    """The no-op checker for a part without a workload, whose scripts check the responses themselves."""

    name = "history"

    def check(self, history: History, budget: Budget) -> Verdict:
        return Verdict(self.name, Validity.VALID, "the case itself checks the responses")
