"""A cheap view of a file in a known format, for deciding whether it needs inference.

Inference needs all records as Python objects, which is slow for a long file. A `guess_*` function instead searches the
bytes for signs that a rule would apply. Each is defined next to its rule and listed in `guesses.py`. A false positive
only costs time.
"""

import re
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from typing import Any, Final

from ...column_functions import distinct, rows_with
from ...columns import Columns
from ..field_names import IGNORABLE_FIELDS, stem
from ..vocabulary import MUTATING_OPS, READ_OPS, operation

_FILLED: Final = rb"""(?!(?i:null|nil|false|0\b(?!\.)|-1|"(?:none|null|nil|n/?a|-|)"))("[^"]*"|[^,}\s]*)"""
"""Matches a field's value, unless it is null or a placeholder."""

MAX_INSPECTED_VALUES: Final = 1000
"""The number of values to inspect per field."""


@dataclass(frozen=True)
class FilePreview:
    """A file, its operations under the format's fixed mapping, and the data that this mapping does not explain."""

    data: bytes
    format: str
    columns: Columns
    unused: Sequence[str]
    """The fields that the format does not have."""
    read_inputs: Mapping[str, Sequence[Any]]
    """For each kind of read that has inputs, the distinct ones."""

    @cached_property
    def kinds(self) -> set[str]:
        """The operation kinds in the file."""
        return {*map(operation, self.columns.functions)}

    @property
    def has_plain_updates(self) -> bool:
        """Whether the file has updates, and no transactions."""
        return not MUTATING_OPS.isdisjoint(self.kinds) and "txn" not in self.kinds

    @property
    def unknown(self) -> list[str]:
        """The unused fields that may matter by their names."""
        return [field for field in self.unused if stem(field) not in IGNORABLE_FIELDS]

    def rows_of(self, kinds: Container[str]) -> Sequence[int]:
        """The rows of the operations of these kinds."""
        f, names = self.columns.f, self.columns.values
        return rows_with(f, {number for number in distinct(f) if operation(str(names[number])) in kinds})

    def is_read(self, line: bytes) -> bool:
        """Whether the line has the name of a read."""
        return self._read_pattern is not None and self._read_pattern.search(line) is not None

    @cached_property
    def _read_pattern(self) -> re.Pattern[bytes] | None:
        names = [_escaped(f) for f in self.columns.functions if operation(f) in READ_OPS]
        return re.compile(rb'[":](?:%s)\b' % b"|".join(names)) if names else None

    def lines_with(self, field: str) -> Iterator[bytes]:
        """The lines of a file of JSON that have the field."""
        return (self._line_at(match.start()) for match in re.finditer(b'"%s"' % _escaped(field), self.data))

    def invocation_values(self, field: str) -> Iterator[tuple[bytes, bytes]]:
        """Each value of the field in an invocation, with its line."""
        name = (rb":%s[\s,]++" if self.format == "jepsen" else rb'"%s"\s*:\s*+') % _escaped(field)
        matches = ((match[1], self._line_at(match.start())) for match in re.finditer(name + _FILLED, self.data))
        # In the `paired` format, each line is a whole operation, and so counts as an invocation.
        return ((value, line) for value, line in matches if self.format == "paired" or b"invoke" in line)

    def first_invocation_values(self, field: str) -> list[bytes]:
        """The first values of the field in invocations."""
        if field not in self._first_values_cache:
            self._first_values_cache[field] = [
                value for value, _ in islice(self.invocation_values(field), MAX_INSPECTED_VALUES)
            ]
        return self._first_values_cache[field]

    @cached_property
    def _first_values_cache(self) -> dict[str, list[bytes]]:
        return {}

    def _line_at(self, offset: int) -> bytes:
        """Return the line around the offset, limited to 500 bytes on each side."""
        before = self.data[max(offset - 500, 0) : offset]
        after = self.data[offset : offset + 500]
        return before.rpartition(b"\n")[2] + after.partition(b"\n")[0]


def _escaped(name: str) -> bytes:
    return re.escape(name.encode(errors="replace"))
