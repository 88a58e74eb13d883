"""Where a history came from. Its parts keep this, so that the open questions of its file stay open in them."""

from collections.abc import Callable, Sequence
from typing import Generic, TypeVar

from msgspec import Struct

from .field_mapping import FieldMapping, Options
from .operation import Operation

H = TypeVar("H")
"""`History`, whose module imports this one."""


class File(Struct, Generic[H], frozen=True):
    """A file that may be read in several ways. `read` takes further options, and `loaded` is what it gives without."""

    read: Callable[[Options], H]
    loaded: H


class Source(Struct, Generic[H], frozen=True):
    """The facts about the origin of a history."""

    reading: FieldMapping | None = None
    """How the file of another recorder was read."""
    file: File[H] | None = None
    """That file, because other options or a model of the user could give another history."""
    began: int | None = None
    """When its run began, if it comes from one. Reports count times from there."""
    null_stands_for: int | None = None
    """The first value that the format of the file prescribes. Reads of it were loaded as reads of null."""
    unjudged: str = ""
    """What the history lacks, if that could hide a violation. Then no verdict is valid, and this is the reason."""


def is_part(part: Sequence[Operation], whole: Sequence[Operation]) -> bool:
    """Whether these are some of the operations of `whole`, unchanged."""
    return all(0 <= each.index < len(whole) and whole[each.index] == each for each in part)


def same_part(part: Sequence[Operation], whole: Sequence[Operation], reread: Sequence[Operation]) -> list[Operation]:
    """The operations of `reread` that stand where those of `part` stand in `whole`: the same records, read otherwise.

    If they cannot be told, because the part has operations of its own or the readings pair or order the records
    differently, this is all of `reread`. So a violation that the other reading shows is never left out.
    """
    same_times = [each.invoked for each in whole] == [each.invoked for each in reread]
    same_processes = [each.process for each in whole] == [each.process for each in reread]
    if is_part(part, whole) and (same_times or same_processes):
        return [reread[each.index] for each in part]
    return list(reread)
