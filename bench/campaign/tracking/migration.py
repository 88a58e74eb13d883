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
from ..grouping.signature import FailureSignature
from .failure_db import Example

_PLANNERS: Final = range(4, 11)
"""The `planner` numbers in the tests of releases 0.6 to 0.12. Their examples name no release."""
_FIRST_RELEASE: Final = 6


def is_renamed(example: Example, row: ResultRow) -> bool:
    """Return whether the release that stored the example may have given its name to the run's failure."""
    stored = example.origin or origin_of(example.cause, example.sentence)
    current = FailureSignature.of(row).origin
    if example.origin is None and example.name == stored.finder:
        # An invariant's message may have been reworded. Up to 0.7, an ignored invariant named its run too. Today only a
        # run that ignores all of its broken invariants is named after a checker's violation or a stall.
        ignores_invariants = row.fault_kinds is not UNSET or current.finder == LIVENESS
        return current.finder == stored.finder or (ignores_invariants and stored.finder in row.found_by)

    planner = example.test.get("planner", 0)
    if planner not in _PLANNERS or stored.finder != current.finder:
        return False
    if "risky-move" in row.doubts:  # These runs had no reason code.
        return "fails only with" in stored.reason
    if row.missed_as == stored.reason:
        return True
    return _is_refined(stored, current, minor_release=_FIRST_RELEASE + _PLANNERS.index(planner))


def _is_refined(stored: Origin, current: Origin, minor_release: int) -> bool:
    """Return whether a later release has given some of the failures with the stored origin the current one."""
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
