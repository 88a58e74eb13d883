"""Extracts each operation's name, input, output and status from a table of records, according to a field mapping.

For example, with `--fields input=body,ifmatch=if_match,outcome=status`:

    record                               f         inputs()   ending_meanings()
    put body=a status=200                put       a          ok
    put body=b if_match=t1 status=412    put-if    b          false (given `--answers 412=false`)

Lists have one entry per operation, and `row` indexes these lists, not the table. `f` has the recorded operation names,
and `kinds` the names that models use. `mapping.invocations` is set only for event logs. `ifmatch` is the tag (version)
that a write expects, and `ifabsent` marks a write that needs a missing key.
"""

import re
from collections.abc import Iterator, Sequence
from functools import cache
from itertools import chain
from typing import Any, Final

from ...field_mapping import BLANK_ERROR, FieldMapping, option_token
from ..error_texts import is_missing, is_silent_on_key, text_of_error
from ..rows.table import Table, values_at
from ..vocabulary import COMPARING, CONDITIONAL, FAILURE, OPERATIONS, READ_OPS, is_blank
from .conditions import PUTS, is_set, tag_of
from .layout import Layout, functions_of
from .rounding import widened_layout

PARTS: Final = {**dict.fromkeys(sorted(COMPARING), ("expected", "new")), "transfer": ("source", "target", "amount")}
"""Operations with several inputs, and the meaning of each."""

_VALUE_IS_INPUT: Final = OPERATIONS.keys() - READ_OPS - {"txn"} | {"remove"}
"""Operations whose `value` is the input, not the response, when one record describes the whole operation."""


class Cells:
    """The values with each meaning, one for each operation."""

    def __init__(self, mapping: FieldMapping, table: Table, layout: Layout | None = None) -> None:
        self.mapping = mapping
        self.table = table
        self.layout = layout or widened_layout(mapping, table)
        self.f: list[str] = values_at(functions_of(mapping, table), self.layout.invocation_rows)
        self.kinds = [mapping.names.get(f, f) for f in self.f]
        self._used = {*chain.from_iterable(mapping.fields.values())}  # A map with a mapped child is not a value.
        self.renamed = dict(self._conditional_names()) if self.fields("ifabsent", "ifmatch", "expected") else {}
        """Operation index -> new name (such as `put-if`), for the operations that have a condition field."""
        for row, name in self.renamed.items():
            self.f[row] = self.kinds[row] = name

    def _conditional_names(self) -> Iterator[tuple[int, str]]:
        """Yield (index, new name) for each conditional operation.

        Raises `HistoryError` for an unsupported condition.
        """
        # If one field is both, tag 0 means a missing key.
        is_shared = self.fields("ifabsent") == self.fields("ifmatch")
        # Special tags, such as -1: `absent` expects a missing key, and `null` means no condition.
        special_tags = {**self.mapping.conditions} | ({"0": "absent"} if is_shared else {})
        # If the file has a cas, `expected` belongs to it. Otherwise, it turns a put into a cas.
        expected = [None] * len(self.kinds) if "cas" in self.kinds else self.at_invocation("expected")
        flags = [None] * len(self.kinds) if is_shared else self.at_invocation("ifabsent")
        self._require_one_flag(flags)

        rows = zip(self.kinds, flags, map(tag_of, self.at_invocation("ifmatch")), expected, strict=True)
        for row, (kind, flag, tag, expected_value) in enumerate(rows):
            tag_meaning = special_tags.get(option_token(tag)) if special_tags else None
            if (kind in PUTS and is_set(flag)) or (tag_meaning == "absent" and kind in PUTS | {"put-if"}):
                yield row, "create"
            elif tag_meaning == "null" and kind in ("put-if", "delete-if"):
                yield row, kind.removesuffix("-if")
            elif tag is not None and tag_meaning != "null" and kind in PUTS | {"delete"}:
                yield row, "delete-if" if kind == "delete" else "put-if"
            elif kind in PUTS and not is_blank(expected_value):
                yield row, "cas"

    def _require_one_flag(self, flags: Sequence[Any]) -> None:
        """Raise `HistoryError` if puts have different conditions in the `ifabsent` field, such as `NX` and `XX`."""
        seen = set()
        for row, flag in enumerate(flags):
            if is_set(flag) and self.kinds[row] in PUTS:
                seen.add(str(tag_of(flag)).lower())
            if len(seen) > 1:
                why = f"`{self.fields('ifabsent')[0]}` has the conditions {' and '.join(sorted(seen))}"
                raise self.table.error_at(
                    self.layout.invocation_rows[row], f"{why}: only one can mean that the key is missing"
                )

    def fields(self, *meanings: str) -> list[str]:
        """The fields with these meanings."""
        return [field for meaning in meanings for field in self.mapping.fields.get(meaning, ())]

    def at_invocation(self, *meanings: str) -> list[Any]:
        """The values in the records of the invocations."""
        return self._values_in(self.fields(*meanings), self.layout.invocation_rows)

    def at_completion(self, *meanings: str) -> list[Any]:
        """The values in the records of the completions."""
        return self._values_in(self.fields(*meanings), self.layout.completion_rows)

    def in_completions(self, field: str) -> list[Any]:
        """The values of one field in the records of the completions."""
        return self._values_in([field], self.layout.completion_rows)

    def _values_in(self, fields: list[str], rows: Sequence[int | None]) -> list[Any]:
        return values_at(self.table.first_filled(fields, self._used), rows) if fields else [None] * len(rows)

    def non_blank(self, meaning: str) -> Iterator[tuple[int, Any]]:
        """Yield (operation index, value) for each completion that has a non-blank value with this meaning."""
        values = self.at_completion(meaning) if self.fields(meaning) else ()
        return ((row, value) for row, value in enumerate(values) if not is_blank(value))

    def inputs(self) -> list[Any]:
        """Return each operation's input. If a read has only one record, its `value` is the response instead."""
        if self.mapping.is_for_own_model:
            return self._own_inputs()
        found = self.at_invocation("input", "value")
        if self.fields("value") and not self.mapping.invocations:
            rows = zip(self.kinds, self.at_invocation("input"), found, strict=True)
            # If `contains` has its response in another field, `value` is its element.
            read_kinds = READ_OPS - {"contains"} if self.fields("output", "found") else READ_OPS
            found = [input_only if kind in read_kinds else input_or_value for kind, input_only, input_or_value in rows]

        expected = self.at_invocation("expected") if self.renamed else []
        for row, name in self.renamed.items():
            if name == "cas":
                found[row] = (expected[row], found[row])

        # Combine inputs that span several fields. The `versioned` model takes `put [value, version]`.
        versioned = {"put": ("input", "version")} if self.fields("versionfound") else {}
        for f, meanings in (PARTS | versioned).items():
            if all(map(self.fields, meanings)) and f not in self.renamed.values():
                rows = zip(self.kinds, zip(*map(self.at_invocation, meanings), strict=True), found, strict=True)
                found = [parts if kind == f else whole for kind, parts, whole in rows]
        return found

    def outputs(self) -> list[Any]:
        """Return each operation's response. A field such as `swapped` overrides it for the kinds that use it."""
        if self.mapping.is_for_own_model:
            return self._with_fallback(self.at_completion("output"), self.at_completion("value"))
        found = self.at_completion("output", "value")
        if self.fields("value") and not self.mapping.invocations:
            rows = zip(self.kinds, self.at_completion("output"), found, strict=True)
            found = [
                output_only if kind in _VALUE_IS_INPUT else output_or_value
                for kind, output_only, output_or_value in rows
            ]
        for row, swapped in self.non_blank("swapped"):
            found[row] = swapped if self.kinds[row] in CONDITIONAL | {"cas"} else found[row]
        for row, is_found in self.non_blank("found"):
            found[row] = is_found if self.kinds[row] == "contains" else found[row]
        for row, fence in self.non_blank("fence"):
            # The map `{"fence": n}`, stored as pairs.
            found[row] = (("fence", fence),) if self.kinds[row] == "acquire" else found[row]
        return found

    def _own_inputs(self) -> list[Any]:
        """Return the inputs for a custom model. Any operation with fields like a cas or a transfer gets a tuple."""
        inputs = self._with_fallback(self.at_invocation("input"), self.at_invocation("value"))
        for meanings in (PARTS["cas"], PARTS["transfer"]):
            *leading_parts, last_part = parts = [*map(self.at_invocation, meanings)]
            names_with_parts = {
                f for column in leading_parts for f, value in zip(self.f, column, strict=True) if value is not None
            }
            inputs = self._with_fallback(inputs, last_part)  # `deposit amount=5` has only the last part
            rows = zip(self.f, zip(*parts, strict=True), inputs, strict=True)
            inputs = [joined if f in names_with_parts else single for f, joined, single in rows]
        return inputs

    def _with_fallback(self, column: list[Any], other: list[Any]) -> list[Any]:
        """Return `column`, falling back to `other` for operation names that never have a value in it."""
        names_with_values = {f for f, value in zip(self.f, column, strict=True) if value is not None}
        return [
            own if f in names_with_values else instead for f, own, instead in zip(self.f, column, other, strict=True)
        ]

    def errors(self) -> list[Any]:
        """The error of each operation, or None. Go writes an error as an empty object."""
        first_field = next(iter(self.fields("error")), "")
        # Without such a field, `lines` serves as a column of the right length that contains no `{}`.
        raw = values_at(self.table.raw.get(first_field, self.table.lines), self.layout.completion_rows)
        return [
            "error" if v == {} else error or None for error, v in zip(self.at_completion("error"), raw, strict=True)
        ]

    def error_words(self) -> list[Any]:
        """The error of each operation as a text or a code. Of several fields, the first that is understood counts."""
        columns = [self._error_words(field) for field in self.fields("error")]
        if len(columns) == 1:
            return columns[0]

        @cache
        def most_informative(*errors: Any) -> Any:
            non_blank = [error for error in errors if not is_blank(error)]
            recognized = (error for error in non_blank if is_missing(error) or is_silent_on_key(error))
            return next(recognized, non_blank[0] if non_blank else errors[0])

        return [*map(most_informative, *columns, strict=False)]

    def _error_words(self, field: str) -> list[Any]:
        values = self._values_in([field], self.layout.completion_rows)
        raws = values_at(self.table.raw.get(field) or self.table.column(field), self.layout.completion_rows)
        errors = []
        for value, raw in zip(values, raws, strict=True):
            if type(value) in (str, int):
                errors.append(value or None)
            else:
                errors.append(text_of_error(raw) if value or raw == {} else None)
        return errors

    def _with_blank_errors(self, errors: list[Any]) -> list[Any]:
        """Mark each error "" if other operations have null, and no status says how they ended."""
        if self.fields("outcome"):
            return errors
        for field in self.fields("error"):
            texts = self.in_completions(field)
            ended = (text for text, end in zip(texts, self.layout.completed, strict=True) if end is not None)
            if "" in texts and any(text != "" and is_blank(text) for text in ended):
                both = zip(errors, texts, strict=True)
                errors = [BLANK_ERROR if text == "" and error is None else error for error, text in both]
        return errors

    def endings(self) -> Iterator[tuple[str, list[Any]]]:
        """Yield (field role, column) for each column that says how operations ended: types, statuses, errors, remarks.

        If all event types are Jepsen's `ok`, `fail` and `info`, the error column is omitted. An error to which the
        mapping gives a meaning then replaces its event's type.
        """
        types = self.at_completion("type") if self.mapping.invocations else []
        are_jepsen_types = bool(types) and {*types} <= {"ok", "fail", "info", None}
        if are_jepsen_types and self.fields("error") and (meanings := self.mapping.outcomes):
            rows = zip(self.f, types, self.error_words(), strict=True)
            types = [
                error
                if error not in (None, "ok", "fail", "info") and option_token(error) in meanings.get(f, ())
                else type_
                for f, type_, error in rows
            ]
        if types:
            yield "type", types
        yield from (("outcome", column) for column in self._outcome_columns())
        if self.fields("error") and not are_jepsen_types:
            yield "error", self._with_blank_errors(self.error_words())
        for field in self.fields("remark"):
            yield "remark", [*map(failure_in, values_at(self.table.column(field), self.layout.completion_rows))]

    def ending_meanings(self) -> list[str]:
        """Return each operation's combined meaning over all `endings`. The most specific one wins."""
        endings = [*self.endings()]

        @cache
        def combined_meaning(f: str, *tokens: Any) -> str:
            token_meanings = self.mapping.outcomes.get(f, {})
            meanings = set()
            for (field_meaning, _), token in zip(endings, tokens, strict=True):
                if token is not None or field_meaning == "outcome":
                    meanings.add(token_meanings.get(option_token(token), token))
            by_precedence = ("unchanged", "absent", "false", "fail", "info")
            return next((meaning for meaning in by_precedence if meaning in meanings), "ok")

        return [*map(combined_meaning, self.f, *(column for _, column in endings), strict=False)]

    def unchanged_tags(self) -> list[Any]:
        """Return the tag that each operation would confirm with a "not modified" response, or None if it is unknown."""
        if not self.fields("tag"):
            return [None] * len(self.kinds)
        # On a read, `ifabsent` is `If-None-Match`. A wildcard or a list does not identify one tag.
        conditions = (None if tag == "*" or "," in str(tag) else tag for tag in self.at_invocation("ifabsent"))
        both = zip(map(tag_of, self.at_completion("tag")), map(tag_of, conditions), strict=True)
        return [condition if returned is None else returned for returned, condition in both]

    def _outcome_columns(self) -> Iterator[list[Any]]:
        """Yield the tokens of each outcome field. An operation name that never uses one falls back to the others."""
        fields = self.fields("outcome")
        anywhere = self.at_completion("outcome")
        if len(fields) == 1:
            yield anywhere
            return
        for field in fields:
            yield self._with_fallback(self.in_completions(field), anywhere)


def failure_in(remark: Any) -> str | None:
    """Return the part of a remark that reports a failure, or None."""
    found = re.search(FAILURE, remark) if isinstance(remark, str) else None
    return found[0] if found else None
