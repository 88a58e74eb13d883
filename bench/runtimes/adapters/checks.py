"""Runs the checks of an adapter after the heal, and repeats those that may take time to pass."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from splitbrain.errors import ContractError
from splitbrain.reports.model.record import Finding
from splitbrain.support.units import SECOND, seconds_of
from splitbrain.systems.database import Check, Refused, Site, Unknown

from ..crash import named_sentence_of
from ..nodes.clock import RunClock
from ..processes.clients.launcher import Caller
from . import adapter_calls

FIRST_PAUSE, LONGEST_PAUSE = 1.0, 10.0
"""Seconds between two attempts. The pause doubles each time."""
LONGEST_OUTPUT: Final = 600
"""A finding has at most so many characters of a check's output: the last ones."""


@dataclass(frozen=True)
class Checked:
    """The names of the checks that passed. The next one failed with a `finding`, or did not finish for a `problem`."""

    passed: tuple[str, ...] = ()
    finding: Finding | None = None
    problem: str = ""
    warning: str = ""


def run_checks(
    checks: Sequence[Check], call: Caller, site: Site, clock: RunClock, goes_on: Callable[[], bool]
) -> Checked:
    """Run the checks in their order, until one does not pass. None is repeated once `goes_on` returns false."""
    passed: tuple[str, ...] = ()
    for check in checks:
        try:
            output = _output_of(check, call, site, clock, goes_on)
        except Exception as error:  # the history is complete, and must still be judged
            return Checked(passed, problem=f"the check {check.name} did not finish: {_words(error)}")
        if output:
            sentence = _in_one_line(output)
            finding = Finding(monitor=check.name, sentence=sentence, node=site.name, time=clock.now, is_check=True)
            return Checked(passed, finding, warning=_may_be_late(check) if goes_on() else "")
        passed += (check.name,)
    return Checked(passed)


def _output_of(check: Check, call: Caller, site: Site, clock: RunClock, goes_on: Callable[[], bool]) -> str:
    """The output of the check's last attempt; "" if it passed. Raises the error of that attempt."""
    attempt = partial(adapter_calls.check, name=check.name)
    site = replace(site, timeout=seconds_of("timeout", check.timeout))
    end, pause = clock.now + round(seconds_of("within", check.within) * SECOND), FIRST_PAUSE
    while True:
        is_last = clock.now >= end or not goes_on()  # before the attempt, which may have seen an early state
        try:
            if not (output := call(attempt, site)) or is_last:
                return output
        except (OSError, Refused, Unknown):
            if is_last:
                raise
        clock.sleep(min(pause, max(0, end - clock.now) / SECOND))
        pause = min(2 * pause, LONGEST_PAUSE)


def _may_be_late(check: Check) -> str:
    """Work that waits for a long timeout looks like lost work: RQ's lock of a dead worker lasts 15 minutes."""
    if not (seconds := seconds_of("within", check.within)):
        return ""
    return f"{check.name} was retried for {seconds:g} s: increase `within` if a timeout or lock can last longer"


def _words(error: Exception) -> str:
    return str(error) if isinstance(error, ContractError) else named_sentence_of(error)


def _in_one_line(output: str) -> str:
    text = " | ".join(filter(None, map(str.strip, output.splitlines()))) or "it gave no reason"
    return text if len(text) <= LONGEST_OUTPUT else f"…{text[-LONGEST_OUTPUT:]}"
