"""Finds the first operation and the first system call in which two runs of a test differ, and the likely causes."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import zip_longest
from pathlib import Path, PurePosixPath
from typing import Final

from splitbrain.errors import SplitbrainError
from splitbrain.histories.operation import Operation
from splitbrain.histories.store import load
from splitbrain.reports.formatting.text import format_response, keyed_request, printable
from splitbrain.reports.model.migration import migrated_history
from splitbrain.support.units import SECOND

from ..runtimes.arch.host import can_trap_cycle_counter
from ..runtimes.tracer.call_log import Call, CallLog
from ..storage.file_names import CALLS, HISTORY

MAX_LISTED_FILES: Final = 3
"""The number of changed files that are named."""
UNSEEDED: Final = (
    "a program uses something that the seed does not control: "
    "a file outside its directory, inode numbers, the rdrand or RNDR instruction, or the address of a Python object"
)


@dataclass(frozen=True)
class RunObservation:
    """The parts of a run that are compared. `calls` is the packed system call log of a traced run."""

    operations: Sequence[Operation]
    calls: bytes = b""

    @classmethod
    def stored(cls, directory: Path) -> RunObservation:
        """Load from a run directory, skipping unreadable files."""
        operations: Sequence[Operation] = ()
        calls = b""
        with suppress(SplitbrainError):
            operations = migrated_history(load(directory / HISTORY)).operations
        with suppress(OSError):
            calls = (directory / CALLS).read_bytes()
        return cls(operations, calls)


def divergence(first: RunObservation, second: RunObservation, changes: Sequence[str] = ()) -> list[str]:
    """Describe how the second run differs. `changes` lists known changes to the code and the machine."""
    sentences = [_first_operation(first.operations, second.operations)]
    before, now = CallLog.decode(first.calls), CallLog.decode(second.calls)
    if before is not None and now is not None:
        sentences.append(_first_call(before, now))
        changes = [*changes, *_changed_files(before.head.files, now.head.files)]
    # A log's header lists the sources of nondeterminism that the tracer noticed, and the hashes of opened files.
    causes = dict.fromkeys(cause for log in (before, now) if log is not None for cause in log.head.causes)
    if changes:
        sentences.append(f"Changed since the recording: {'; '.join(changes)}.")
        if causes:
            sentences.append(f"If the replay also differs without these changes: {'; '.join(causes)}.")
    elif causes:
        sentences.append(f"Not deterministic: {'; '.join(causes)}.")
    elif now is not None:
        sentences.append(f"No change to the code or the machine was found, so {UNSEEDED}.")
    if now is not None and not can_trap_cycle_counter():
        sentences.append("A program may also have read the real cycle counter, which ARM64 traps from Linux 6.12 on.")
    return [printable(sentence) for sentence in sentences if sentence]


def _first_difference[T](first: Iterable[T], second: Iterable[T]) -> tuple[T | None, T | None] | None:
    return next(((old, new) for old, new in zip_longest(first, second) if old != new), None)


def _first_operation(first: Sequence[Operation], second: Sequence[Operation]) -> str:
    if not first or not second:
        return ""
    for old, new in zip_longest(first, second):
        old_text = "none" if old is None else _format_operation(old)
        new_text = "none" if new is None else _format_operation(new)
        if old_text != new_text or old.index != new.index:
            return f"First differing operation: number {(old or new).index}. Recorded: {old_text}. Now: {new_text}."
    return "All operations are identical."


def _format_operation(operation: Operation) -> str:
    end = "" if operation.completed is None else f" to {_format_seconds(operation.completed)}"
    return f"{keyed_request(operation)} → {format_response(operation)} ({_format_seconds(operation.invoked)}{end})"


def _first_call(before: CallLog, now: CallLog) -> str:
    pair = _first_difference(before.calls(), now.calls())
    if pair is None:
        return "No system call differs, but the bytes that clients write are not compared."
    old, new = pair
    # The calls are equal except for their data.
    if old and new and old._replace(data=new.data) == new:
        return f"First differing system call: {_format_call(old)} writes different bytes."
    return f"First differing system call. Recorded: {_format_call(old)}. Now: {_format_call(new)}."


def _format_call(call: Call | None) -> str:
    if call is None:
        return "none"
    when = (
        f"at {_format_seconds(call.time)}"
        if call.time >= 0
        else f"{_format_seconds(-call.time)} before the clients began"
    )
    return f"{call.name} of {call.machine} (thread {call.thread}) {when}"


def _format_seconds(nanoseconds: int) -> str:
    """Format a time at full precision, because the first difference is often tiny."""
    return f"{nanoseconds / SECOND:.9f}".rstrip("0").rstrip(".") + " s"


def _changed_files(before: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    """Describe the files that both runs read, but with different contents. Ignore files that only moved."""
    old = {(PurePosixPath(path).name, digest) for path, digest in before.items()}
    new = {(PurePosixPath(path).name, digest) for path, digest in now.items()}
    replaced = {name for name, _ in old - new}
    changed = [
        path
        for path, digest in now.items()
        if (name := PurePosixPath(path).name) in replaced and (name, digest) not in old
    ]
    more = f" and {len(changed) - MAX_LISTED_FILES} more files" if len(changed) > MAX_LISTED_FILES else ""
    return [f"the contents of {', '.join(changed[:MAX_LISTED_FILES])}{more}, which the run reads"] if changed else []
