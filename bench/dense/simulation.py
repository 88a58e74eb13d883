"""Simulates a dense walk, and looks for a reason to repeat it as an ordinary run. Only that run gets a verdict."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.input_validation import validate_and_check
from splitbrain.checkers.verdict import Validity
from splitbrain.errors import ContractError, HistoryError
from splitbrain.histories.history import History
from splitbrain.reports.metrics.handlers import HandlerCoverage

from ..definition.test import Test
from ..runner.preparation import resolve
from ..runner.prepared_run import deploy
from ..runner.requests.read_only import reads_of
from ..runtimes.crash import message_with_line
from ..runtimes.nodes.handler_coverage import handler_coverage
from ..runtimes.simulated.runtime import Simulation
from .chains import ChainRequests
from .driver import Driver
from .steps import Walk
from .walker import Walker

MAX_CHECKER_STATES: Final = 200_000
"""A time limit would make a search depend on the machine."""


@dataclass(frozen=True)
class WalkResult:
    """The outcome of a walk.

    Attributes:
        symptom: A description of its failure, or "".
        is_undecided: Whether its history was too hard for a quick check.
        steps: The number of steps tested. It is 0 if no operation succeeded during them.
        operations: The number of operations in its history.
        as_test: Builds the test that repeats it.
        event_log: The hash of its events, if it did not crash. The run of that test has the same.
    """

    symptom: str
    is_undecided: bool
    steps: int
    operations: int
    handlers: HandlerCoverage
    as_test: Callable[[], Test]
    event_log: str


def simulate(test: Test, walk: Walk) -> WalkResult:
    """Run a walk instead of the test's own faults and requests. Raises ContractError if the nodes do not start."""
    test = replace(test, seed=walk.seed, requests=(), plan=None)
    system, workload = resolve(test)
    model = system.fault_model
    deployment = deploy(system, test)
    calls = workload.calls_of(test)
    reads = reads_of(workload, calls)[: walk.keys]
    requests = ChainRequests(calls, reads, overwrites=walk.overwrites)
    monitors = system.monitors if test.fail_on == "all" else ()

    symptoms: list[str] = []
    event_log = ""
    with Simulation(deployment, test.clients, test.seed, model=model, monitors=monitors, trace=False) as simulation:
        driver = Driver(test, simulation, requests.update, final_reads=reads)
        walker = Walker(simulation, driver, requests, deployment.groups, model)
        try:
            walker.walk(walk)
            missed_reads = driver.recover(model.liveness or test.timeout)
            symptoms += missed_reads if model.liveness else ()
            event_log = simulation.event_log_hash()
        except (ContractError, HistoryError, SystemExit) as error:
            symptoms.append(message_with_line(error))
    symptoms += [broken.sentence for broken in driver.broken_invariants]

    history = History.from_events(driver.events)
    reasons = _check(history, workload.checkers)
    return WalkResult(
        symptom=symptoms[0] if symptoms else reasons.get(Validity.INVALID, ""),
        is_undecided=Validity.UNKNOWN in reasons and requests.successes > 0,
        steps=walker.steps if requests.successes else 0,
        operations=len(history),
        handlers=handler_coverage(simulation.hosts.values()),
        as_test=driver.recorded_test,
        event_log=event_log,
    )


def _check(history: History, checkers: Sequence[Checker]) -> dict[Validity, str]:
    """Return the reason for each verdict, without looking for a counterexample."""
    budget = Budget(seconds=None, configurations=MAX_CHECKER_STATES)
    verdicts = map(next, validate_and_check(checkers, history, budget, from_workload=True))
    return {verdict.validity: verdict.reason for verdict in verdicts}
