"""Which runs a command may tolerate although they are not valid. Whatever `TOLERATED` does not list blocks a pass."""

from collections.abc import Mapping
from typing import Final, Literal, NamedTuple, Protocol

lazy from .record import Doubt

type Scope = Literal["series", "campaign", "shrunk test"]

TOLERATED: Final[Mapping[tuple[Scope, ...], tuple[str, ...]]] = {
    # The system worked, but the random faults happened to test nothing.
    ("series", "campaign", "shrunk test"): (
        *("no-fault-effect", "no-fault-tested", "no-partition-tested", "no-operation-under-faults"),
    ),
    # The clients achieved too little. That is normal if a shrunk test has no final read, or only one blocked request.
    ("campaign", "shrunk test"): (
        *("no-success", "operation-never-succeeded", "few-successes", "few-successes-under-faults"),
        *("no-write", "no-write-before-recovery", "no-thread-suspended", "nothing-to-check", "checker-limit"),
    ),
    # The system may have stopped working. Unless a declaration permits that, the run has an unconfirmed failure too.
    ("campaign",): ("stopped-serving", "partly-stopped-serving", "unread-keys", "majority-unavailable", "overloaded"),
}
"""The reason codes that may be tolerated, by the scopes that do so. docs/reference/results.md shows this table."""


class Outcome(Protocol):
    """The verdict of a run, in its record or in a campaign's row."""

    @property
    def grade(self) -> str: ...
    @property
    def reason_code(self) -> str: ...
    @property
    def doubts(self) -> tuple[Doubt, ...]: ...
    @property
    def unconfirmed_failure(self) -> str: ...


class PlainOutcome(NamedTuple):
    """An `Outcome` without its run."""

    grade: str
    reason_code: str = ""
    doubts: "tuple[Doubt, ...]" = ()  # noqa: UP037
    unconfirmed_failure: str = ""


def permits_pass(run: Outcome, scope: Scope = "campaign") -> bool:
    """Return whether the run is valid, or inconclusive for a reason that this scope tolerates.

    A campaign tolerates the most. So the default also tells whether a run may be replaced or discarded.
    """
    if run.unconfirmed_failure:
        return False
    return run.grade == "valid" or scope in scopes_of(run.reason_code)


def scopes_of(code: str) -> tuple[Scope, ...]:
    """Return the scopes that tolerate a reason code."""
    return next((scopes for scopes, codes in TOLERATED.items() if code in codes), ())
