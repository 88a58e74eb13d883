"""Keeps a run from passing if a server exited while the search let its sync hang.

The exit may be a disk watchdog or a failed assertion, and neither its code nor its log tells which. The run is
inconclusive until the user declares `Tolerance.watchdog`.
"""

from msgspec.structs import replace

from splitbrain.nemesis.injection.expected_exits import DISK_STALL
from splitbrain.reports.model.record import Crash, RunRecord
from splitbrain.reports.model.setup_codes import DISK_STALL_EXIT

from .run_metrics import RunMetrics


def with_disk_stall_exits(record: RunRecord, run: RunMetrics) -> RunRecord:
    """Return the record as inconclusive if it has such an exit. A failure or an interruption takes precedence."""
    crash = next((crash for crash in record.crashes if is_undecided_exit(crash, run)), None)
    if crash is None:
        return record
    sentence = (
        f"while its sync hung, {crash.sentence}; set `watchdog` in its Tolerance (or `x-splitbrain`) to True if it "
        "exits on a slow disk by design, or to False to count this as a crash"
    )
    if record.grade in ("invalid", "crashed", "interrupted"):
        return replace(record, warnings=(*record.warnings, sentence))
    other_reasons = () if record.grade == "valid" else (record.sentence,)
    return replace(
        record,
        grade="unknown",
        sentence=sentence,
        objection=("unknown", sentence),
        reason_code=DISK_STALL_EXIT,
        warnings=(*other_reasons, *record.warnings),
        caveats=(),
        summary="",
        notes=(),
    )


def is_undecided_exit(crash: Crash, run: RunMetrics) -> bool:
    """Return whether a server without a declared watchdog exited while the search let its sync hang."""
    return crash.excuse == DISK_STALL and not run.tolerance_of(crash.node).watchdog
