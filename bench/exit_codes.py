"""Exit codes."""

from collections.abc import Iterable
from typing import Final

VALID: Final = 0
INVALID: Final = 1
"""A checker, an invariant or liveness failed, or the system crashed."""
NOT_A_PASS: Final = 2
"""The result is unknown or inconclusive, or the run was interrupted."""
BAD_INPUT: Final = 254
OWN_ERROR: Final = 255  # Splitbrain itself failed, not the system under test.

SEVERITY: Final = (INVALID, OWN_ERROR, BAD_INPUT, NOT_A_PASS, VALID)
"""The exit codes, most severe first."""


def exit_code_for(grade: str) -> int:
    """Return the exit code of a run's verdict, or of the grade of a campaign's job that has none."""
    codes = {"valid": VALID, "invalid": INVALID, "crashed": INVALID, "not started": BAD_INPUT, "error": OWN_ERROR}
    return codes.get(grade, NOT_A_PASS)


def worst(codes: Iterable[int]) -> int:
    """Return the most severe exit code, or 0 if there is none."""
    return min(codes, key=SEVERITY.index, default=VALID)
