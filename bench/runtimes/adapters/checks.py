"""Runs an adapter's checks after fault injection ends, and retries the checks that may take time to pass."""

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

FIRST_PAUSE: Final = 1.0
LONGEST_PAUSE: Final = 10.0
"""Seconds between two attempts. The pause doubles each time."""
LONGEST_OUTPUT: Final = 600
"""A finding keeps at most this many characters from the end of a check's output."""


@dataclass(frozen=True)
class Checked:
    """The names of the checks that passed, and the next check's failure (`finding`) or error (`problem`), if any."""

    passed: tuple[str, ...] = ()
    finding: Finding | None = None
    problem: str = ""
    warning: str = ""


def run_checks(
    checks: Sequence[Check], call: Caller, site: Site, clock: RunClock, goes_on: Callable[[], bool]
) -> Checked:
    """Run the checks in order until one does not pass. Stop retrying once `should_continue` returns false."""
    passed: tuple[str, ...] = ()
    for check in checks:
        try:
            output = _output_of(check, call, site, clock, goes_on)
        except Exception as error:  # The history is complete, and must still be checked.
            return Checked(passed, problem=f"the check {check.name} did not finish: {_words(error)}")
        if output:
            sentence = _in_one_line(output)
            finding = Finding(monitor=check.name, sentence=sentence, node=site.name, time=clock.now, is_check=True)
            return Checked(passed, finding, warning=_may_be_late(check) if goes_on() else "")
        passed += (check.name,)
    return Checked(passed)


def _output_of(check: Check, call: Caller, site: Site, clock: RunClock, should_continue: Callable[[], bool]) -> str:
    """Retry a check for up to `check.within`. Return the last attempt's output ("" for a pass), or raise its error."""
    attempt = partial(adapter_calls.check, name=check.name)
    site = replace(site, timeout=seconds_of("timeout", check.timeout))
    deadline = clock.now + round(seconds_of("within", check.within) * SECOND)
    pause = FIRST_PAUSE
    while True:
        # Decide before the attempt, because a slow attempt may observe a state from before the deadline.
        is_last = clock.now >= deadline or not should_continue()
        try:
            output = call(attempt, site)
            if not output or is_last:
                return output
        except (OSError, Refused, Unknown):
            if is_last:
                raise
        clock.sleep(min(pause, max(0, deadline - clock.now) / SECOND))
        pause = min(2 * pause, LONGEST_PAUSE)


def _may_be_late(check: Check) -> str:
    """Return a warning that delayed work can look lost. For example, RQ keeps a dead worker's lock for 15 minutes."""
    if not (seconds := seconds_of("within", check.within)):
        return ""
    return f"{check.name} was retried for {seconds:g} s: increase `within` if a timeout or lock can last longer"


def _words(error: Exception) -> str:
    return str(error) if isinstance(error, ContractError) else named_sentence_of(error)


def _in_one_line(output: str) -> str:
    text = " | ".join(filter(None, map(str.strip, output.splitlines()))) or "it gave no reason"
    return text if len(text) <= LONGEST_OUTPUT else f"…{text[-LONGEST_OUTPUT:]}"
