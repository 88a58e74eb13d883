"""Describes secondary failures: reruns that fail differently. They are saved with the original failure."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.model.failure import failure_of
from splitbrain.reports.model.record import Doubt
from splitbrain.reports.terminal.line import Line

from .definition.recorded_walk import is_reduced
from .pipeline.run import RunResult
from .runner.replay_command import replay_command
from .storage.file_names import OTHERS, RESULTS
from .storage.run_directory import read_record

PARTIAL_WORKLOAD_WARNING: Final = "this shrink attempt omits some requests, which could make even a correct system fail"


def may_lack_requests(result: RunResult) -> bool:
    """Whether a correct system could fail in this way, because the test has only some requests of its workload.

    For example, a lock is never granted if its release was cut out, and a check may find no order at all.
    """
    failure = failure_of(result)
    return failure is not None and is_reduced(result.test) and failure.kind in ("liveness", "check")


def with_workload_doubt(result: RunResult) -> RunResult:
    record = msgspec.structs.replace(
        result.record, warnings=(PARTIAL_WORKLOAD_WARNING, *result.record.warnings), doubts=("partial-workload",)
    )
    return replace(result, record=record)


def secondary_failure_lines(sentence: str, command: str, doubts: Sequence[Doubt] = ()) -> list[Line]:
    """Format a secondary failure and its command."""
    text = f"A rerun failed differently: {truncate_text(sentence, 160)}"
    return [
        Line(f"{text} ({PARTIAL_WORKLOAD_WARNING})", "unsure") if "partial-workload" in doubts else Line(text, "bad"),
        Line(f"  {command}", "command"),
    ]


def saved_secondary_failures(directory: Path) -> Iterator[Line]:
    """Yield the lines for the secondary failures in a run directory, once per distinct message."""
    records = ((read_record(path.parent), path.parent) for path in sorted(directory.glob(f"{OTHERS}/*/{RESULTS}")))
    by_message = {record.sentence: (run_dir, record.doubts) for record, run_dir in records if record is not None}
    for sentence, (run_dir, doubts) in by_message.items():
        yield from secondary_failure_lines(sentence, replay_command(run_dir), doubts)
