"""Runs an aimed test with the large values that the search has chosen, or with small ones if the system needs those."""

from collections.abc import Callable
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.systems.large_values import OPTION

from ..definition.test import Test
from ..run import RunResult

CONTROL_OPERATIONS: Final = 40


def with_fitting_values(test: Test, run: Callable[[Test], RunResult]) -> RunResult:
    """A server or an adapter may take only numbers or short strings, which is no bug.

    So a run with large values that does not pass counts only if a control without faults does.
    """
    assert test.plan is not None
    assert test.plan.aim is not None
    if not test.plan.aim.enlarges_values:
        return run(test)
    with suppress(ContractError, UsageError):  # The second says that no write of the warm-up succeeded.
        result = run(test)
        if result.grade in ("valid", "interrupted") or _is_flawless(run(_control(test))):
            return result
    options = tuple((name, value) for name, value in test.options if name != OPTION)
    plan = replace(test.plan, aim=replace(test.plan.aim, enlarges_values=False))
    return run(replace(test, options=options, plan=plan))


def _control(test: Test) -> Test:
    return replace(test, plan=None, faults="none", operations=CONTROL_OPERATIONS)


def _is_flawless(result: RunResult) -> bool:
    return result.grade == "valid" and not any(each.error for each in result.history.operations)
