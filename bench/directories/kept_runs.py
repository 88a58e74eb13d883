"""Lists the run directories with their grades, without loading their histories."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

import msgspec

from ..exits import of_grade
from .names import RESULTS, TEST

T = TypeVar("T")


@dataclass(frozen=True)
class KeptRun:
    """A run that is kept: when it ended is in seconds since 1970."""

    directory: Path
    ended: float
    system: str
    seed: int
    grade: str
    sentence: str

    @property
    def exit_code(self) -> int:
        return of_grade(self.grade)


def kept_runs(runs: Path) -> Iterator[KeptRun]:
    """All runs below the folder, whatever wrote them. One that did not come to results is `interrupted`."""
    for path in runs.glob(f"*/*/{TEST}"):
        directory = path.parent
        test = _read(path, _Recorded)
        results = _read(directory / RESULTS, _Results)
        if test is not None:
            record = _Record("interrupted", "the run did not finish") if results is None else results.record
            last = path if results is None else directory / RESULTS
            yield KeptRun(
                directory, last.stat().st_mtime, test.test.system, test.test.seed, record.grade, record.sentence
            )


class _Test(msgspec.Struct):
    system: str
    seed: int


class _Recorded(msgspec.Struct):
    test: _Test


class _Record(msgspec.Struct):
    grade: str
    sentence: str


class _Results(msgspec.Struct):
    record: _Record


def _read(path: Path, kind: type[T]) -> T | None:
    """The part of a file that is of interest, None if it cannot be read."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except (OSError, msgspec.DecodeError):
        return None
