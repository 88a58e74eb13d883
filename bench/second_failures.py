"""Collects the repeats of a failed run that fail in another way. They are kept beside it, and never replace it."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.reports.failure import Failure, failure_of, failures_of, first_sign
from splitbrain.reports.origin import Origin
from splitbrain.reports.summary import Line
from splitbrain.reports.words import clipped

from .definition.test import run_id
from .directories.directory import read_record
from .directories.names import OTHERS, RESULTS
from .driving.replay_command import replay_command
from .run import RunResult, store

CUT: Final = "this trial has only some of the requests, and a correct system could fail for lack of the others"


class SecondFailures:
    """Is shown each repeat of a run, and remembers the first one with each failure."""

    def __init__(self) -> None:
        self._runs: dict[Origin, tuple[Failure, RunResult]] = {}

    def see(self, repeat: RunResult) -> None:
        failure = first_sign(repeat)
        if failure is None:
            return
        known = self._runs.get(failure.origin)
        if may_lack_requests(repeat):
            record = msgspec.structs.replace(repeat.record, warnings=(CUT, *repeat.record.warnings))
            self._runs.setdefault(failure.origin, (failure, replace(repeat, record=record)))
        elif known is None or may_lack_requests(known[1]):
            self._runs[failure.origin] = failure, repeat

    def beside(self, first: RunResult) -> list[RunResult]:
        """The repeats with a failure that the first run lacks. They are kept in its directory, if it has one."""
        shown, others = list(failures_of(first)), []
        if not shown:
            return []
        for failure, repeat in self._runs.values():
            is_cut = bool(repeat.test.requests)  # It may lack the reads that tell a stale read from a lost write.
            if not any(failure.is_related(each) if is_cut else failure.is_same(each) for each in shown):
                shown.append(failure)
                others.append(repeat)
        if first.directory is None:
            return others
        return [store(each, first.directory / OTHERS / run_id(each.test)) for each in others]


def may_lack_requests(result: RunResult) -> bool:
    """Whether a correct system could fail in this way, because the test has only some requests of its workload.

    For example, a lock is never granted if its release was cut out, and a check may find no order at all.
    """
    failure = failure_of(result)
    return failure is not None and bool(result.test.requests) and failure.kind in ("liveness", "check")


def second_failure_lines(sentence: str, command: str, warnings: Sequence[str] = ()) -> list[Line]:
    """A second failure, with the command that shows it."""
    text = f"A repeat failed in another way: {clipped(sentence, 160)}"
    return [
        Line(f"{text} ({CUT})", "unsure") if CUT in warnings else Line(text, "bad"),
        Line(f"  {command}", "command"),
    ]


def kept_second_failures(directory: Path) -> Iterator[Line]:
    """The second failures in a run's directory, each sentence once."""
    records = ((read_record(path.parent), path.parent) for path in sorted(directory.glob(f"{OTHERS}/*/{RESULTS}")))
    places = {record.sentence: (place, record.warnings) for record, place in records if record is not None}
    for sentence, (place, warnings) in places.items():
        yield from second_failure_lines(sentence, replay_command(place), warnings)
