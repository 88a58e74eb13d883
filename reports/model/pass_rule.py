"""Which runs a command may tolerate although they are not valid. Whatever `TOLERATED` does not list blocks a pass."""

from typing import Final, NamedTuple, Protocol

from .reason_codes import UNREACHED
lazy from .record import Doubt

UNTESTED_FAULTS: Final = ("no-fault-effect", "no-fault-tested", "no-partition-tested", "no-operation-under-faults")
"""The system worked, but the random faults happened to test nothing."""
TOLERATED: Final = (
    *UNTESTED_FAULTS,
    # The clients achieved too little, or the faults missed something.
    *("no-success", "operation-never-succeeded", "few-successes", "few-successes-under-faults", "no-write"),
    *("no-write-before-recovery", "majority-unavailable", "no-thread-suspended", "nothing-to-check", "checker-limit"),
    UNREACHED,
    # If the system did not recover, the run has an unconfirmed failure too, unless a declaration permits that.
    *("stopped-serving", "partly-stopped-serving", "unread-keys"),
)
"""The reason codes that may be tolerated. Such a run has reached its end, so its recovery was checked."""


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


def permits_pass(run: Outcome) -> bool:
    """Return whether the run is valid, or inconclusive for a tolerated reason. It may then be replaced or discarded."""
    return not run.unconfirmed_failure and (run.grade == "valid" or run.reason_code in TOLERATED)
