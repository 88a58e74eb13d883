"""Simulates a dense walk, and looks for a reason to repeat it as an ordinary run. Only that run gets a verdict."""

from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.input_validation import validate_and_check
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import ContractError, HistoryError
from splitbrain.histories.history import History
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.model.failure import FailureKind

from ..checking.guarded_checker import GuardedChecker
from ..definition.recorded_walk import without_walk
from ..definition.test import Test
from ..runner.preparation import resolve
from ..runner.prepared_run import deploy
from ..runner.requests.read_only import reads_of
from ..runtimes.crashes.crash import message_with_line
from ..runtimes.node_simulator.runtime import Simulation
from ..runtimes.nodes.handler_coverage import handler_coverage
from .chains import ChainRequests
from .driver import Driver
from .steps import Walk
from .walker import Walker

MAX_CHECKER_STATES: Final = 200_000
"""A time limit would make a search depend on the machine."""


class Symptom(NamedTuple):
    kind: FailureKind
    sentence: str


@dataclass(frozen=True)
class WalkResult:
    """The outcome of a walk.

    Attributes:
        symptom: Its most serious failure, if any.
        is_undecided: Whether its history was too hard for a quick check.
        steps: The number of steps tested. It is 0 if no operation succeeded during them.
        operations: The number of operations in its history.
        as_test: Builds the test that repeats it.
        event_log: The hash of its events, if it did not crash. The run of that test has the same.
    """

    walk: Walk
    symptom: Symptom | None
    is_undecided: bool
    steps: int
    operations: int
    handlers: HandlerCoverage
    as_test: Callable[[], Test]
    event_log: str


def simulate_until_failure(test: Test, walk: Walk) -> WalkResult:
    """Like `simulate`, but cut a failing walk after the steps that it needs."""
    result = simulate(test, walk)
    return result if result.symptom is None else _shortest_prefix(test, result, result.symptom.kind)


def simulate(test: Test, walk: Walk) -> WalkResult:
    """Run a walk instead of the test's own faults and requests. Raises ContractError if the nodes do not start."""
    test = replace(without_walk(test), seed=walk.seed)
    system, workload = resolve(test)
    model = system.fault_model
    deployment = deploy(system, test)
    calls = workload.calls_of(test)
    reads = reads_of(workload, calls)[: walk.keys]
    requests = ChainRequests(calls, reads, overwrites=walk.overwrites)
    monitors = system.monitors if test.fail_on == "all" else ()

    crashes: list[str] = []
    missed_reads: Sequence[str] = ()
    event_log = ""
    with Simulation(deployment, test.clients, test.seed, model=model, monitors=monitors, trace=False) as simulation:
        driver = Driver(test, simulation, requests.update, final_reads=reads)
        walker = Walker(simulation, driver, requests, deployment.groups, model)
        try:
            walker.walk(walk)
            missed_reads = driver.recover(model.liveness or test.timeout)
            event_log = simulation.event_log_hash()
        except (ContractError, HistoryError, SystemExit) as error:
            crashes.append(message_with_line(error))
        try:
            simulation.check_shared_state()
        except ContractError as error:
            crashes.insert(0, str(error))  # It may be the cause of any other symptom.

    history = History.from_events(driver.events)
    verdicts = _check(history, workload.checkers)
    symptoms = [
        *(Symptom("crash", sentence) for sentence in crashes),
        *(Symptom("answer", verdict.reason) for verdict in verdicts if verdict.validity is Validity.INVALID),
        *(Symptom("invariant", broken.sentence) for broken in driver.broken_invariants),
        *(Symptom("liveness", sentence) for sentence in missed_reads if model.liveness),
    ]
    return WalkResult(
        walk=walk,
        symptom=symptoms[0] if symptoms else None,
        is_undecided=any(verdict.validity is Validity.UNKNOWN and verdict.judged != 0 for verdict in verdicts),
        steps=walker.steps if requests.successes else 0,
        operations=len(history),
        handlers=handler_coverage(simulation.hosts.values()),
        as_test=driver.recorded_test,
        event_log=event_log,
    )


def _shortest_prefix(test: Test, failed: WalkResult, kind: FailureKind) -> WalkResult:
    """Bisect for the fewest first steps that fail in this way. Later steps only pile further anomalies on the first."""
    failures = [failed]

    def fails(length: int) -> bool:
        result = simulate(test, replace(failed.walk, steps=failed.walk.steps[:length]))
        if result.symptom is None or result.symptom.kind != kind:
            return False
        failures.append(result)
        return True

    bisect_left(range(len(failed.walk.steps)), True, key=fails)
    return failures[-1]


def _check(history: History, checkers: Sequence[Checker]) -> list[Verdict]:
    """Return each checker's first verdict, which has no counterexample yet."""
    budget = Budget(seconds=None, configurations=MAX_CHECKER_STATES)
    guarded = [GuardedChecker(checker) for checker in checkers]
    return [next(verdicts) for verdicts in validate_and_check(guarded, history, budget, from_workload=True)]
