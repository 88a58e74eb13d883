"""The plug-in for pytest: a test for each of many seeds.

Every run of pytest loads this module, so it imports only modules that are loaded already or are very small.
"""

import argparse
import time
from typing import Final

import pytest

from .seeds import SEEDS

OVER: Final = "--splitbrain-time is over"
UNITS: Final = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}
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


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Say how many seeds were left out."""
    skipped = sum(OVER in str(report.longrepr) for report in terminalreporter.stats.get("skipped", ()))
    if skipped:
        terminalreporter.write_line(f"splitbrain: {skipped} seeds were not tried: {OVER}", yellow=True)


def _seconds(text: str) -> float:
    number = text.rstrip("hms")
    try:
        return float(number) * UNITS[text[len(number) :] or "s"]
    except (KeyError, ValueError):
        wanted = "give a number with ms, s, m or h, as in 10m"
        raise argparse.ArgumentTypeError(f"{text!r} is not a length of time: {wanted}") from None
