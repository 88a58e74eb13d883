"""Recognizes the failure groups that earlier releases stored under other names.

Suppose that release 0.9 stored "acknowledged write is missing", and a run now fails with "replica lacks writes". That
run continues the stored group, and replaces its example. So each example is translated only until its failure recurs.

The names below describe released files, so they never follow a rewording.
"""

from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from splitbrain.reports.model.causes import origin_of
from splitbrain.reports.model.origin import CRASH, ERLANG_PREFIX, LIVENESS, Origin

from ..execution.row import ResultRow
from .failure_db import Example

_PLANNERS: Final = range(4, 11)
"""The `planner` numbers in the tests of releases 0.6 to 0.12. Their examples name no release."""
_FIRST_RELEASE: Final = 6


def is_renamed(example: Example, row: ResultRow) -> bool:
    """Return whether the release that stored the example may have given its name to the run's failure."""
    planner = example.test.get("planner", 0)
    if planner not in _PLANNERS:
        return False
    stored = example.origin or origin_of(example.cause, example.sentence)
    if "risky-move" in row.doubts:  # These runs had no reason code.
        return stored.finder == row.grade and "fails only with" in stored.reason
    if row.origin is None:
        return False
    if example.origin is None and example.name == stored.finder:
        # An invariant's message may have been reworded. Runs were named after an ignored invariant too.
        # Only a run that ignores all of its broken invariants is named after a checker's violation or a stall.
        ignores_invariants = row.fault_kinds is not UNSET or row.origin.finder == LIVENESS
        return row.origin.finder == stored.finder or (ignores_invariants and stored.finder in row.found_by)
    if row.missed_as and stored == Origin(row.origin.finder, row.missed_as):
        return True
    return _is_refined(stored, row.origin, minor_release=_FIRST_RELEASE + _PLANNERS.index(planner))


def _is_refined(stored: Origin, current: Origin, minor_release: int) -> bool:
    """Return whether a later release has given some of the failures with the stored origin the current one."""
    if stored.finder != current.finder:
        return False
    if current.finder == CRASH:  # The exit of an Erlang VM had no reason.
        is_erlang = current.reason.startswith(ERLANG_PREFIX)
        return is_erlang and replace(current, reason="").across_versions == stored.across_versions
    match stored.reason:
        case "acknowledged write is missing":
            return minor_release <= 9 and current.reason == "replica lacks writes"
        case "refused, yet visible":  # It named any anomaly that a failed write could explain.
            return minor_release <= 8
        case "not linearizable":
            return minor_release <= 8 and current.reason in ("lost update", "went back")
        case "value nobody wrote":
            return minor_release <= 7 and current.reason == "value of another key"
    return False
