"""Finds the fields that may have a meaning, before it is known which records belong to an operation."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise
from typing import Any, Final

from ....errors import HistoryError
from ..notations.times import nanoseconds, never_came
from ..rows.table import Table, picked
from ..vocabulary import INVOKE, OPERATIONS, known_meaning, operation, stems
from .draft import Draft
from .field_names import OFFICIAL, stem, suggested

SAMPLE: Final = 1000
"""How many records show the structure of a file."""


class Candidates:
    """The fields of a table that hold single values or lists."""

    def __init__(self, draft: Draft, table: Table) -> None:
        self.draft, self.table = draft, table
        flat = [field for field, types in table.types.items() if types != {dict}]
        self.columns = {field: table.column(field, table.raw) for field in flat}

    def missing(self, what: str, option: str) -> HistoryError:
        """The error for a file in which no field has a needed meaning."""
        why = f"no field says {what}: say which, as in --fields {option} (there are {', '.join(self.columns)})"
        return HistoryError(why, self.table.source.path)

    def candidates(self, meaning: str, fits: Callable[[str], object], *, any_name: bool = False) -> list[str]:
        """The field that the user gave; else those that fit by name and values; else, if allowed, by values alone."""
        if self.draft.is_given(meaning):
            return self.draft.having(meaning)[:1]
        free = self.draft.free(self.columns)
        return [*filter(fits, named(meaning, free))] or [*filter(fits, free if any_name else ())]

    def function(self) -> None:
        """Find the field that names the operation: by an official name, else by the most known operations."""
        ranked = []
        for field in self.draft.free(self.columns):
            rank = suggested(field).get("f")
            said = {*self.columns[field][: SAMPLE if rank is None else None]} - {None}
            if not said or not all(isinstance(each, str | int) for each in said) or (rank is None and len(said) > 20):
                continue
            texts = [each for each in said if isinstance(each, str)]
            known = sum(operation(each) in OPERATIONS or ("f", each) in self.draft.options for each in texts)
            are_types = known < len(texts) and any(map(invokes, texts)) and stem(field) != "f" and known <= 1
            are_types |= not known and said <= {"ok", "fail", "info"}
            is_named = rank is not None and (known or stem(field) not in ("name", "call"))
            is_alike = 2 * known >= len(said) > 1 and (known > 1 or not suggested(field))
            if (is_named or is_alike) and not (are_types and any(map(known_meaning, texts))):
                is_official = is_named and stem(field) in OFFICIAL and texts
                may_be_types = len(said) == 2 and any(map(invokes, texts))  # `send` and `recv`
                ranked.append((not is_official, not known, may_be_types, -known, not texts, rank or 0, field))
        if ranked:
            first, *others = (each[-1] for each in sorted(ranked))
            kin = [each for each in others if each.startswith(f"{first}.") or first.startswith(f"{each}.")]
            self.draft.give("f", first, *kin)

    def times(self, field: str, rows: Sequence[int]) -> list[Any]:
        """The times in a field, in their own unit; none if it holds something else."""
        values = [None if never_came(each) else each for each in picked(self.table.column(field), rows)]
        try:
            return [each if type(each) in (int, float, type(None)) else nanoseconds(each, 1) for each in values]
        except HistoryError:
            return []


def named(meaning: str, fields: Iterable[str]) -> list[str]:
    """The fields whose names suggest the meaning, the likeliest first."""
    return sorted((each for each in fields if meaning in suggested(each)), key=lambda each: suggested(each)[meaning])


def overlap(clients: Iterable[Any], calls: Iterable[Any], ends: Iterable[Any]) -> float:
    """The share of operations that begin before the previous one of their client has ended."""
    own = defaultdict(list)
    for client, call, end in zip(clients, calls, ends, strict=True):
        if None not in (client, call, end):
            own[client].append((call, end))
    found = [later[0] < earlier[1] for each in own.values() for earlier, later in pairwise(sorted(each))]
    return sum(found) / max(len(found), 1)


def invokes(said: Any) -> bool:
    """Whether this is a known word for an invocation."""
    return isinstance(said, str) and not INVOKE.isdisjoint(stems(said))
