"""Decides whether a run keeps its command from passing.

A command may tolerate or replace a run that only tested too little. It never does so with an *unconfirmed failure*: one
that was observed, but that a limit of a correct system could explain. Only the user can declare such a limit.
"""

from typing import Final, Protocol

from msgspec.structs import replace

from .record import Doubt, RunRecord
from .setup_codes import SETUP_CODES

BLOCKING_DOUBTS: Final[frozenset[Doubt]] = frozenset(("risky-move", "unclear-response"))


class Outcome(Protocol):
    """The verdict of a run, in its record or in a campaign's row."""

    @property
    def grade(self) -> str: ...
    @property
    def reason_code(self) -> str: ...
    @property
    def doubts(self) -> tuple[Doubt, ...]: ...


def blocks_pass(run: Outcome) -> bool:
    """Return whether the run failed, has an unconfirmed failure, or needs another setup."""
    has_failed = run.grade in ("invalid", "crashed")
    return has_failed or run.reason_code in SETUP_CODES or not BLOCKING_DOUBTS.isdisjoint(run.doubts)


def as_unconfirmed(record: RunRecord, code: str, sentence: str, failure_name: str) -> RunRecord:
    """Return the record as inconclusive. The `sentence` must state the failure, and the declaration that decides it."""
    assert code in SETUP_CODES
    return replace(
        record,
        grade="unknown",
        sentence=sentence,
        objection=("unknown", sentence),
        reason_code=code,
        unconfirmed_failure=failure_name,
        caveats=(),
        summary="",
        notes=(),
    )
