"""The operations by which fields are judged: the first ones of each kind, and all with a rare value."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, Final

from ..application.layout import functions_of, layout_of
from ..rows.table import Table, picked
from ..vocabulary import CHANGING, OPERATIONS, READING, WRITING, is_blank
from .draft import Draft
from .field_names import stem, suggested

_FIRST: Final = 300
_RARE: Final = 50
"""How many operations of each kind are taken, and how many distinct values of each field."""


class Sample:
    """Columns of some operations, with null for every word for nothing. `leaves` are the fields that hold values."""

    def __init__(self, draft: Draft, table: Table) -> None:
        self.draft, self.table = draft, table
        layout = self.layout = layout_of(draft.reading(), table)
        f = picked(functions_of(draft.reading(), table), layout.asked)
        draft.name({*f})
        self.kind_rows: dict[str, list[int]] = {kind: [] for kind in draft.names.values()}
        for row, name in enumerate(f):
            self.kind_rows[draft.names[name]].append(row)
        chosen = {row for rows in self.kind_rows.values() for row in rows[:_FIRST]}
        for field in draft.free(table.raw) if len(chosen) < len(f) else ():
            if table.types[field] != {dict}:
                last = dict(zip(picked(table.column(field), layout.answered), range(len(f)), strict=True))
                chosen.update([*last.values()][:_RARE])
        rows = sorted(chosen)
        self.kinds = [draft.names[f[row]] for row in rows]
        self.invoked, self.completed = picked(layout.invoked, rows), picked(layout.completed, rows)
        self._rows = picked(layout.asked, rows), picked(layout.answered, rows)
        self._columns: dict[tuple[str, bool], list[Any]] = {}
        self.leaves: list[str] = []
        self.leaves = [*self._leaves("")]
        self._columns.clear()

    def _leaves(self, outer: str) -> Iterator[str]:
        for field in self._inside(outer):
            is_value = dict not in self.table.types[field] or self._is_value(field)
            if is_value or self.table.types[field] != {dict}:
                yield field
            if not is_value:
                yield from self._leaves(field)

    def _inside(self, outer: str) -> list[str]:
        raw = self.table.raw
        return [f for f in raw if (parent := f.rpartition(".")[0]) == outer or (not outer and parent not in raw)]

    def _is_value(self, field: str) -> bool:
        """Whether the maps in a field are values, such as documents or balances, and no parts of the record."""
        inner, meanings = self._inside(field) if field else [], suggested(field).keys()
        if (
            not inner
            or field in self.draft.having("initial", "key", "error")
            or meanings == {"error"}
            or stem(field) == "key"
        ):
            return True
        if not self.draft.free([field]) and self.draft.free(inner) == inner:
            return True
        telling = {
            "value",
            "input",
            "output",
            "error",
            "key",
            *(["outcome"] if "output" in meanings and stem(field) != "value" else []),
        }
        names = [suggested(stem(each)).keys() for each in inner]
        if self.draft.free(inner) != inner or any(each & telling and not each & {"amount", "new"} for each in names):
            return "transfer" in self.kinds and self._has_balances(field)
        if stem(field) in ("value", "val") or self._has_balances(field):
            return True
        if not {*self.kinds} <= OPERATIONS.keys() - {"txn"}:
            return bool(meanings & telling)
        maps = [each for each, types in self.table.types.items() if types & {dict, list}]
        read = self.answers(maps, READING)
        documents = self.inputs(maps, WRITING) & (read | elements(read))
        return any(type(each) is tuple and each in documents for each in self.inputs([field]) | self.answers([field]))

    def _has_balances(self, field: str) -> bool:
        cells = zip(picked(self.table.raw[field], self._rows[1]), self.kinds, strict=True)
        maps = [each for each, kind in cells if kind in READING and type(each) is dict]
        are_numbers = all(len(each) > 1 and {*map(type, each.values())} == {int} for each in maps)
        return "transfer" in self.kinds and bool(maps) and are_numbers

    def column(self, field: str, *, answered: bool = False) -> list[Any]:
        """The values of a field in the invocations, or in the completions."""
        key = field, answered and bool(self.draft.invocations)
        if key not in self._columns:
            cells = picked(self.table.column(field, self.leaves), self._rows[answered])
            self._columns[key] = [None if is_blank(each) else each for each in cells]
        return self._columns[key]

    def rows(self, fields: Sequence[str], *, answered: bool = False) -> list[tuple[Any, ...]]:
        """The values of these fields for each operation."""
        return [*zip(*(self.column(each, answered=answered) for each in fields), strict=True)] or [()] * len(self.kinds)

    def inputs(
        self, fields: Iterable[str], kinds: Collection[str] | None = None, *, answered: bool = False
    ) -> set[Any]:
        """The distinct values of the fields in the invocations of these kinds, without null."""
        cells = (cell for f in fields for cell in zip(self.column(f, answered=answered), self.kinds, strict=True))
        return {each for each, kind in cells if kinds is None or kind in kinds} - {None}

    def answers(self, fields: Iterable[str], kinds: Collection[str] | None = None) -> set[Any]:
        """The same in the completions."""
        return self.inputs(fields, kinds, answered=True)

    def written(self) -> set[Any]:
        """The values that were written, by the fields that are known so far."""
        return elements(self.inputs(self.draft.having("input", "value", "new"), CHANGING))

    def read(self, *, whole: bool = False) -> set[Any]:
        """The values that were read; of lists their elements, unless they are wanted `whole`."""
        found = self.answers(self.draft.having("output", "value"), READING)
        return found if whole else elements(found)

    def proofs(self) -> list[Any]:
        """For each operation, its answer if it is a read that has a value; else None."""
        rows, written = self.rows(self.draft.having("output", "value"), answered=True), self.written()
        found = (next((each for each in row if proves_answer(each, written)), None) for row in rows)
        return [each if kind in READING else None for each, kind in zip(found, self.kinds, strict=True)]

    def has_outcomes(self) -> bool:
        """Whether a known field tells failures from successes."""
        types = self.answers(self.draft.having("type"))
        varies = len(self.answers(self.draft.having("outcome"))) > 1 or self.draft.is_given("outcome")
        is_certain = any(stem(each) in ("outcome", "status", "success", "ok") for each in self.draft.having("outcome"))
        return varies or is_certain or "ok" in types or len(types) > 1

    def determines(self, fields: Sequence[str], other: str) -> bool:
        """Whether operations that are equal in these fields are equal in the other one too."""
        return len({*self.rows(fields)}) == len({*self.rows([*fields, other])})

    def is_only_of(self, field: str, kinds: Collection[str], *, answered: bool = False) -> bool:
        """Whether all other operations leave the field empty, or have one placeholder in it."""
        cells = self.column(field, answered=answered)
        others = {each for each, kind in zip(cells, self.kinds, strict=True) if kind not in kinds}
        is_empty = len(others - {None}) <= 1 and not any(type(each) is int and each > 0 for each in others)
        return is_empty and {*cells} != others

    def is_filled(self, field: str, kinds: Collection[str]) -> bool:
        """Whether all invocations of these kinds have a value in the field."""
        return all(each is not None for each, kind in zip(self.column(field), self.kinds, strict=True) if kind in kinds)

    def are_lists(self, field: str, kind: str) -> bool:
        """Whether invocations of this kind have lists in the field."""
        cells = picked(self.table.raw.get(field) or self.table.column(field), self._rows[0])
        return any(isinstance(each, list | tuple) for each, own in zip(cells, self.kinds, strict=True) if own == kind)


def elements(values: Iterable[Any]) -> set[Any]:
    """The values, with its elements in place of each list, and without null and truths."""
    found = (each for value in values for each in (value if type(value) is tuple else (value,)))
    return {each for each in found if each is not None and type(each) is not bool}


def proves_answer(value: Any, written: Collection[Any]) -> bool:
    """Whether the value shows that a read was answered. Recorders write 0, -1 or a word where it was not."""
    if type(value) is str:
        return value in written and not is_blank(value)
    return bool(value) and value != -1 and value is not True
