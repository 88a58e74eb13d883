"""A history's origin. Subsets inherit it, so that they keep the file's ambiguities."""

from collections.abc import Callable, Sequence

from msgspec import Struct

from .field_mapping import FieldMapping, Options
from .operation import Operation
from .process_splits import ProcessSplits


class File[H](Struct, frozen=True):
    """A file that can be reread. `read` takes additional options, and `loaded` is its result without any."""

    read: Callable[[Options], H]
    loaded: H


class LastLine(Struct, frozen=True):
    """A file's last line, which is truncated or, if it `is_doubtful`, may be."""

    location: str
    """The line, for messages."""
    is_ignored: bool = True
    is_doubtful: bool = False
    last_word: str = ""
    """The last field of a doubtful line that counts, if it is a single word."""


class Truncation(Struct, frozen=True):
    """The truncated end of a file with one record per operation. Other operations may have observed the lost ones."""

    location: str
    """The truncated line, for messages."""
    complete_before: Callable[[], int | None] | None = None
    """Returns a time before which no lost operation began, if one is known."""
    is_doubtful: bool = False
    """Whether the file may be complete after all, because only its final line break is visibly missing."""


class Source[H](Struct, frozen=True):
    """The facts about the origin of a history."""

    reading: FieldMapping | None = None
    """The field mapping of a third-party file."""
    file: File[H] | None = None
    """The file, for rereading it with different options or for a custom model."""
    began: int | None = None
    """The start time of the run, if the history comes from one. Reports show times relative to it."""
    fault_ends: tuple[tuple[int, int], ...] = ()
    """The id and end time of the run's faults. The history records a `heal` later, once the servers are ready again."""
    null_stands_for: int | None = None
    """The initial value that the file format prescribes. Reads of it were loaded as reads of null."""
    unjudged: str = ""
    """Describes missing data that could hide a violation. If set, the history cannot be reported as valid."""
    unresolved: str = ""
    """The reason why the file from which it was saved has no verdict. If set, this history has none either."""
    process_splits: ProcessSplits = ProcessSplits()
    """The operations that the reader moved to new processes."""
    has_original_lines: bool = True
    """False if the records were generated from another text, so that their line numbers are not those of the file."""
    is_literal: bool = False
    """Whether the recorder states that each output is a result, and never a status code or an echoed input."""
    truncation: Truncation | None = None
    """If it is set, a violation may be due to lost operations."""
    last_line: LastLine | None = None
    shows_pending: bool | None = None
    """Whether an operation has a record before it takes effect. None if that follows from the field mapping."""


def is_part(part: Sequence[Operation], whole: Sequence[Operation]) -> bool:
    """Whether these are some of the operations of `whole`, unchanged."""
    return all(0 <= op.index < len(whole) and whole[op.index] == op for op in part)


def same_part(part: Sequence[Operation], whole: Sequence[Operation], reread: Sequence[Operation]) -> list[Operation]:
    """Return the operations of `reread` at the positions that `part` has in `whole`.

    If they cannot be matched, because `part` has other operations or the records were paired or ordered differently,
    return all of `reread`. This way, no violation in it is missed.
    """
    same_times = [op.invoked for op in whole] == [op.invoked for op in reread]
    same_processes = [op.process for op in whole] == [op.process for op in reread]
    if is_part(part, whole) and (same_times or same_processes):
        return [reread[op.index] for op in part]
    return list(reread)
