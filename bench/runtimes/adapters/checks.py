"""Runs an adapter's checks after fault injection ends, and retries the checks that may take time to pass."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from splitbrain.errors import ContractError
from splitbrain.reports.model.record import Finding
from splitbrain.support.units import SECOND, seconds_of
from splitbrain.systems.database import Check, Refused, Site, Unknown

from ..crashes.crash import describe_exception
from ..nodes.clock import RunClock
from ..processes.clients.launcher import Caller
from . import adapter_calls

INITIAL_BACKOFF_SECONDS: Final = 1.0
MAX_BACKOFF_SECONDS: Final = 10.0
"""Seconds between two attempts. The pause doubles each time."""
MAX_OUTPUT_CHARS: Final = 600
"""A finding keeps at most this many characters from the end of a check's output."""


@dataclass(frozen=True)
class CheckResults:
    """The names of the checks that passed, and the next check's failure (`finding`) or error (`problem`), if any."""

    passed: tuple[str, ...] = ()
    finding: Finding | None = None
    problem: str = ""
    warning: str = ""  # Advice that accompanies a `finding`.


def run_checks(
    checks: Sequence[Check], call: Caller, site: Site, clock: RunClock, should_continue: Callable[[], bool]
) -> CheckResults:
    """Run the checks in order until one does not pass. Stop retrying once `should_continue` returns false."""
    passed: tuple[str, ...] = ()
    for check in checks:
        try:
            output = _run_with_retries(check, call, site, clock, should_continue)
        except Exception as error:  # The history is complete, and must still be checked.
            return CheckResults(passed, problem=f"the check {check.name} did not finish: {_describe_error(error)}")
        if output:
            sentence = _in_one_line(output)
            finding = Finding(monitor=check.name, sentence=sentence, node=site.name, time=clock.now, is_check=True)
            return CheckResults(passed, finding, warning=_late_work_warning(check) if should_continue() else "")
        passed += (check.name,)
    return CheckResults(passed)


def _run_with_retries(
    check: Check, call: Caller, site: Site, clock: RunClock, should_continue: Callable[[], bool]
) -> str:
    """Retry a check for up to `check.within`. Return the last attempt's output ("" for a pass), or raise its error."""
    attempt = partial(adapter_calls.check, name=check.name)
    site = replace(site, timeout=seconds_of("timeout", check.timeout))
    deadline = clock.now + round(seconds_of("within", check.within) * SECOND)
    pause = INITIAL_BACKOFF_SECONDS
    while True:
        # Decide before the attempt, because a slow attempt may observe a state from before the deadline.
        is_last = clock.now >= deadline or not should_continue()
        try:
            output = call(attempt, site)  # Runs in a worker process.
            if not output or is_last:
                return output
        except OSError, Refused, Unknown:
            if is_last:
                raise
        clock.sleep(min(pause, max(0, deadline - clock.now) / SECOND))
        pause = min(2 * pause, MAX_BACKOFF_SECONDS)


def _late_work_warning(check: Check) -> str:
    """Return a warning that delayed work can look lost. For example, RQ keeps a dead worker's lock for 15 minutes."""
    if not (seconds := seconds_of("within", check.within)):
        return ""
    return f"{check.name} was retried for {seconds:g} s: increase `within` if a timeout or lock can last longer"


def _describe_error(error: Exception) -> str:
    return str(error) if isinstance(error, ContractError) else describe_exception(error)


def _in_one_line(output: str) -> str:
    text = " | ".join(filter(None, map(str.strip, output.splitlines()))) or "it gave no reason"
    return text if len(text) <= MAX_OUTPUT_CHARS else f"…{text[-MAX_OUTPUT_CHARS:]}"
