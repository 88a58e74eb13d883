"""The result of a verbose check: partitions, their longest partial linearizations, and annotations."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from .history import Operation
from .partials import Node, linearization
from .result import CheckResult, Statistics

_COLOR = re.compile(r"#[0-9a-fA-F]{3,8}|[a-zA-Z]+|(rgb|hsl)a?\([0-9., %/deg]+\)")


@dataclass(frozen=True, slots=True, kw_only=True)
class Annotation:
    """A note for the visualization: an interval [`start`, `end`], or an instant if `end` is None.

    Times are those of the operations; of events, their positions in the history. A note with a `tag` is shown in the
    row of that tag, one with a `client_id` in the row of that client. Colours are CSS names, #hex, rgb() or hsl().
    """

    start: int
    description: str
    end: int | None = None
    client_id: int | None = None
    tag: str = ""
    details: str = ""
    text_color: str = ""
    background_color: str = ""

    def __post_init__(self) -> None:
        if type(self.start) is not int or type(self.end) not in (int, type(None)):
            raise ValueError(f"annotation {self.description!r}: start and end must be integers")
        if self.end is not None and self.end < self.start:
            raise ValueError(f"annotation {self.description!r} ends at {self.end}, before its start at {self.start}")
        if not self.tag and self.client_id is None:
            raise ValueError(f"annotation {self.description!r} needs a tag or a client_id")
        for color in (self.text_color, self.background_color):
            if color and not _COLOR.fullmatch(color):
                raise ValueError(f"annotation {self.description!r}: {color!r} is not a CSS colour")


@dataclass(frozen=True, slots=True)
class Partition:
    """A partition's operations, its result, and the last nodes of its longest partial linearizations.

    `result` is UNKNOWN if the search was abandoned, and None if the partition was never searched.
    """

    operations: Sequence[Operation]
    result: CheckResult | None = None
    ends: Sequence[Node] = ()


@dataclass
class LinearizationInfo:
    """The details of a verbose check. `reason` explains an UNKNOWN result, and is None otherwise."""

    partitions: Sequence[Partition]
    reason: str | None
    statistics: Statistics
    annotations: list[Annotation] = field(default_factory=list)

    def partial_linearizations(self) -> list[list[list[int]]]:
        """Return each partition's longest partial linearizations, longest first, as positions in the partition.

        A legal partition has one, with all completed operations and the pending ones that it uses. Otherwise, every
        operation that the search ever linearized is in at least one. In a history of events, operations are numbered in
        call order.
        """
        return [
            [[node.operation for node in linearization(end)] for end in partition.ends] for partition in self.partitions
        ]

    def partial_linearizations_operations(self) -> list[list[list[Operation]]]:
        """The longest partial linearizations of each partition, as operations instead of positions."""
        return [
            [[partition.operations[position] for position in partial] for partial in partials]
            for partition, partials in zip(self.partitions, self.partial_linearizations(), strict=True)
        ]

    def add_annotations(self, annotations: Iterable[Annotation]) -> None:
        """Add annotations to the visualization."""
        self.annotations.extend(annotations)
