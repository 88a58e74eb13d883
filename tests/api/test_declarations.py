"""Workloads, checkers and systems of others, and what they are told where they are none."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import pytest
from setups import setup_with

from splitbrain import (
    Calls,
    History,
    Request,
    SplitbrainError,
    Test,
    UsageError,
    Verdict,
    Workload,
    linearizable,
    run,
)
from splitbrain.bench.definition import catalogue

numpy = pytest.importorskip("numpy")


class Asking:
    """A generator that gives what it is told to."""

    def __init__(self, step: Callable[[int], object]) -> None:
        self.step, self.n = step, 0

    def next(self, context: object) -> Any:
        self.n += 1
        return self.step(self.n)

    def update(self, update: object) -> None: ...


class Saying:
    """A checker that says what it is told to."""

    name = "saying"

    def __init__(self, verdict: object) -> None:
        self.verdict = verdict

    def check(self, history: History, budget: object) -> Any:
        return self.verdict


def writes(n: int) -> Request:
    return Request("write", "x", numpy.int64(n)) if n % 2 else Request("read", numpy.str_("x"))


def workload(step: Callable[[int], object] = writes, checkers: Sequence[Any] = (linearizable("register"),)) -> Workload:
    probes = (lambda: Request("read", "x"),)
    return Workload("own", "", lambda test, random: Calls(Asking(step), probes), tuple(checkers))


numbers = workload()
none = workload(lambda n: None)
objects = workload(lambda n: Request("write", "x", {"a": n}))  # type: ignore[arg-type]
no_calls = Workload("own", "", lambda test, random: Asking(writes), (linearizable("register"),))  # type: ignore[arg-type, return-value]
unjudged = workload(checkers=())
words = workload(checkers=[Saying(Verdict("saying", "invalid", "as it says"))])  # type: ignore[arg-type]
truth = workload(checkers=[Saying(True)])


@pytest.mark.parametrize(
    ("own", "grade", "reason"),
    [
        (numbers, "valid", "linearizable"),
        (words, "invalid", "as it says"),
        (truth, "unknown", "the checker saying returned True, not a splitbrain.Verdict"),
        (none, "crashed", ":none gave None, not a splitbrain.Request"),
        (objects, "crashed", ":objects asked for write: a value is an object"),
    ],
)
def test_custom_workload_gets_the_expected_verdict(own: Workload, grade: str, reason: str) -> None:
    test: Any = Test
    record = run(test(system="raft", workload=own, seed=1, operations=20, faults="none")).record
    assert record.grade == grade
    assert reason in record.sentence


@pytest.mark.parametrize(
    ("own", "message"),
    [
        (no_calls, r"the `calls` of workload .*:no_calls returned <.*Asking object .*, not a splitbrain.Calls"),
        (unjudged, r"workload .*:unjudged has no checkers: add at least one to `checkers`"),
    ],
)
def test_invalid_workload_is_rejected_with_a_reason(own: Workload, message: str) -> None:
    test: Any = Test
    with pytest.raises(SplitbrainError, match=message):
        run(test(system="raft", workload=own, seed=1))


def test_invalid_checker_and_verdict_types_are_rejected() -> None:
    with pytest.raises(UsageError, match=r"not a str: for example, use splitbrain.linearizable\('register'\)"):
        workload(checkers=["register"])
    with pytest.raises(UsageError, match="a verdict must be valid, invalid or unknown, not True"):
        Verdict("own", True, "")  # type: ignore[arg-type]


PING = catalogue.system("ping_pong")


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"bugs": ("volatile",)}, "System.bugs must map names to splitbrain.Bug"),
        ({"fault_model": None}, "System.fault_model must be a splitbrain.FaultModel, not None"),
        ({"monitors": ["never"]}, "a monitor must have `name`, `initial`, `events` and `observe`, not a str"),
    ],
)
def test_invalid_system_is_rejected_with_a_reason(change: dict[str, Any], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        replace(PING, **change)


def test_system_durations_and_groups_are_validated() -> None:
    assert replace(PING, workloads="ping").workloads == ("ping",)  # type: ignore[arg-type]
    with pytest.raises(UsageError, match='liveness is 5: expected a duration with a unit, such as "5s", or None'):
        replace(PING.fault_model, liveness=5)
    with pytest.raises(UsageError, match=r"as in \{'server': Tolerance\(kill=1\)\}"):
        replace(PING.fault_model, groups={"server": 1})  # type: ignore[dict-item]
    alone = replace(PING, deploy=lambda servers, bug: replace(PING.deploy(servers, bug), groups={}))
    with pytest.raises(SplitbrainError, match="deploy returned no group for s1: add it to `groups`"):
        setup_with(alone)
