"""`splitbrain replay --stop-at`"""

import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from splitbrain.errors import UsageError
from splitbrain.reports.formatting.times import TimeFormat
from splitbrain.reports.model.record import Crash
from splitbrain.reports.model.signal_crash import signal_crash
from splitbrain.reports.terminal.line import Line
from splitbrain.support.units import SECOND

from ..definition.test import Test
from ..diagnosis.divergence import RunObservation
from ..diagnosis.snapshot import Snapshot, take_snapshot
from ..pipeline.preparation import prepare, stored_plan
from ..storage.run_directory import CAPTURE, DATA, LOGS, read_record
from .json_output import Output
from .terminal import display_path, reporter, show


def replay_until(
    recorded: Path, test: Test, at: int | Literal["crash"], beside: Path, label: str, *, pcap: bool
) -> Output:
    """Replay a run until a time (nanoseconds) or its crash. Save a snapshot next to `beside`, and list its files."""
    stop = _crash_of(recorded) if at == "crash" else at
    moment = at if at == "crash" else f"{at / SECOND:.9f}".rstrip("0").rstrip(".") + "s"
    folder = beside.with_name(f"{beside.name}-at-{moment}")  # For example, `c8dfa8ae7e38-at-2.5s`.
    with reporter(label) as progress:
        prepared = prepare(test, stored_plan(test, recorded), pcap=pcap)
        snapshot = take_snapshot(prepared, stop, folder, progress, pcap=pcap)
    before = {operation.index: operation for operation in RunObservation.stored(recorded).operations}
    # Operations that are pending at the stop would differ from the recording, so compare only successful ones.
    succeeded = [operation for operation in snapshot.history.operations if operation.outcome == "ok"]
    is_same = all(before.get(operation.index) == operation for operation in succeeded)
    show(list(_lines(snapshot, folder, at, is_same=is_same)))
    return 0, lambda: {
        "kind": "snapshot",
        "recorded": display_path(recorded),
        "same": is_same,
        "t": snapshot.time / SECOND,
        "folder": display_path(folder),
        "cores": [
            {"node": core.server, "program": core.program, "core": display_path(core.path)} for core in snapshot.cores
        ],
        "warnings": snapshot.warnings,
    }


def _crash_of(recorded: Path) -> Crash:
    record = read_record(recorded)
    if record is None or (crash := signal_crash(record)) is None:
        raise UsageError("--stop-at crash: this run has no crash by a signal such as SIGSEGV: pass a time instead")
    return crash


def _lines(snapshot: Snapshot, folder: Path, requested: int | str, *, is_same: bool) -> Iterator[Line]:
    if snapshot.signal is not None:
        why = f", at the {snapshot.signal.name} of {snapshot.signal.node}"
    else:
        is_late = isinstance(requested, int) and snapshot.time > requested
        why = ", when the servers had recovered from the faults" if is_late else ""
    yield Line(f"Stopped at {TimeFormat(digits=4).at(snapshot.time)}{why}.", "strong", verdict=True)
    if not is_same:
        yield Line(
            "warning: the responses so far differ from the recorded ones; replay without --stop-at to see why", "unsure"
        )
    yield from (Line(f"warning: {text}", "unsure") for text in snapshot.warnings)
    if snapshot.down:
        yield Line(f"Down at that time: {' '.join(snapshot.down)}")
    for core in snapshot.cores:
        yield Line(f"  {shlex.join(('gdb', core.program, display_path(core.path)))}", "command")
    for label, name in (("Data", DATA), ("Logs", LOGS), ("Packets", CAPTURE)):
        if (folder / name).exists():
            yield Line(f"{label}: {display_path(folder / name)}", "dim")
