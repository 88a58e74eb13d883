"""The plug-in for pytest: a test for each of many seeds.

Every run of pytest loads this module, so it imports only modules that are loaded already or are very small.
"""

import argparse
import time
from collections import defaultdict
from collections.abc import Generator
from typing import Final

import pytest

from .seeds import NOTE, SEEDS, InterruptedFailureError, all_skipped, proved_nothing

OVER: Final = "--splitbrain-time is over"
UNITS: Final = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}
SKIPPED: Final = "splitbrain_skipped"
"""The attribute of the report of a seed that proved nothing, or for which there was no time."""
END: Final = pytest.StashKey[float]()
"""When the time for tests with seeds is over in this process, once the first of them has begun."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """The options of the plug-in."""
    group = parser.getgroup("splitbrain", "tests with @splitbrain.seeds")
    group.addoption(
        "--splitbrain-seed",
        type=int,
        metavar="N",
        help="Run the tests that have @splitbrain.seeds with this seed only.",
    )
    group.addoption(
        "--splitbrain-time",
        type=_seconds,
        metavar="TIME",
        help="Skip the remaining seeds after this time, for example 10m.",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Count skipped seeds."""
    config.pluginmanager.register(SkippedSeeds())


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Make a test of each seed."""
    seeds = getattr(metafunc.function, SEEDS, None)
    if seeds is not None:
        one = metafunc.config.getoption("splitbrain_seed")
        metafunc.parametrize("seed", seeds if one is None else [one])


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip a test with a seed once the time is over. One of unittest, which tries them all, is told which is chosen."""
    function = getattr(item, "function", None)
    if not hasattr(function, SEEDS):
        return
    one = item.config.getoption("splitbrain_seed")
    if one is not None:
        setattr(function, SEEDS, (one,))
    seconds = item.config.getoption("splitbrain_time")
    if seconds is None:
        return
    now = time.monotonic()
    if now >= item.config.stash.setdefault(END, now + seconds):
        pytest.skip(OVER)


def pytest_exception_interact(node: pytest.Item | pytest.Collector, call: pytest.CallInfo[None]) -> None:
    """Ctrl-C after a failure ends the session, and the failure counts."""
    if call.excinfo and call.excinfo.errisinstance(InterruptedFailureError):
        node.session.shouldfail = "interrupted after a failure"


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Show the notes on tests that have passed, and say how many seeds were left out."""
    for report in terminalreporter.stats.get("passed", ()):
        for line in report.capstdout.splitlines():
            if line.startswith(NOTE):
                terminalreporter.write_line(f"{report.head_line}: {line.removeprefix(NOTE)}", yellow=True)
    skipped = sum(OVER in str(report.longrepr) for report in terminalreporter.stats.get("skipped", ()))
    if skipped:
        terminalreporter.write_line(f"splitbrain: {skipped} seeds were not tried: {OVER}", yellow=True)


class SkippedSeeds:
    """Fails the last seed of a test if all seeds that were tried proved nothing.

    With pytest-xdist, seeds run in several processes. So a report carries what the main process needs to count them.
    """

    def __init__(self) -> None:
        self._tests: dict[str, tuple[str, int]] = {}
        """For the id of each seed: the id of the first seed of its test, and the number of the test's seeds."""
        self._reasons: defaultdict[str, list[str]] = defaultdict(list)
        """Why the seeds of each test were skipped so far; "" for a seed that was not tried."""

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        tests = defaultdict(list)
        for item in session.items:
            if isinstance(item, pytest.Function) and hasattr(item.function, SEEDS) and hasattr(item, "callspec"):
                others = (id(value) for name, value in item.callspec.params.items() if name != "seed")
                tests[item.parent, item.originalname, *others].append(item.nodeid)
        self._tests = {seed: (min(seeds), len(seeds)) for seeds in tests.values() for seed in seeds}

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        error = call.excinfo.value if call.excinfo else None
        report = yield
        if error and report.skipped and item.nodeid in self._tests and (proved_nothing(error) or str(error) == OVER):
            reason = str(error) if proved_nothing(error) else ""
            vars(report)[SKIPPED] = (*self._tests[item.nodeid], reason)
        return report

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> Generator[None, None, None]:
        if report.skipped and hasattr(report, SKIPPED):
            test, seeds, reason = getattr(report, SKIPPED)
            self._reasons[test].append(reason)
            if len(self._reasons[test]) == seeds and (tried := list(filter(None, self._reasons[test]))):
                report.outcome, report.longrepr = "failed", all_skipped(len(tried), tried[-1])
        return (yield)


def _seconds(text: str) -> float:
    number = text.rstrip("hms")
    try:
        return float(number) * UNITS[text[len(number) :] or "s"]
    except (KeyError, ValueError):
        wanted = "give a number with ms, s, m or h, as in 10m"
        raise argparse.ArgumentTypeError(f"{text!r} is not a length of time: {wanted}") from None
