"""Finds the meanings that the values allow for a field whose name says nothing, and asks if there are several."""

import re
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any, Final

from ...reading import field_option
from ..vocabulary import (
    CHANGING,
    COUNTING,
    FAILURE,
    READING,
    WRITING,
    is_negative,
    known_meaning,
)
from .candidates import named, overlap
from .field_names import (
    CIRCUMSTANCES,
    HARMLESS,
    MAYBE_KEYS,
    OFFICIAL,
    head,
    stem,
    suggested,
)
from .sample import Sample, elements

FEW: Final = 8
"""The most words that a field of unknown name has if it holds outcomes."""


class Accounting(Sample):
    """The fields that have no meaning yet, and what their values show."""

    def free(self) -> list[str]:
        return self.draft.free(self.leaves)

    def named(self, meaning: str) -> list[str]:
        return [] if self.draft.is_given(meaning) else named(meaning, self.free())

    def _overlap(self, fields: Sequence[str]) -> float:
        return overlap(self.rows(fields), self.invoked, self.completed)

    def fit_as_answer(self, field: str) -> int:
        """How many signs there are that the field holds the answers of reads, if no other field is known to."""
        said = self.answers([field], READING)
        if not (said and self._lacks_answers()):
            return 0
        if "transfer" in self.kinds or tuple in map(type, said):
            return 2 * (tuple in map(type, said))
        is_counter = not COUNTING.isdisjoint(self.kinds) or "add" in self.kinds
        written = {*map(str, self.written())}
        fitting = [each for each in map(str, said) if (each.isdecimal() if is_counter else each in written)]
        if 2 * len(fitting) < len(said):
            return 0
        is_rich = len(fitting) > 2 and not is_counter
        is_late = self._is_late(field)
        return 1 + is_rich + is_late + (is_late and self.is_only_of(field, READING | COUNTING, answered=True))

    def _lacks_answers(self) -> bool:
        """Whether no field is known to hold answers. Counters, sets and banks never answer null, as registers may."""
        outputs = self.draft.having("output", "value")
        may_be_null = COUNTING.union(("add", "transfer")).isdisjoint(self.kinds)
        return not outputs or not (may_be_null or self.answers(outputs, READING))

    def _is_late(self, field: str) -> bool:
        """Whether the field is empty for some operation that ended, or in all invocations."""
        cells = zip(self.column(field, answered=True), self.completed, strict=True)
        is_partial = any(each is None and end is not None for each, end in cells)
        return is_partial or (bool(self.draft.invocations) and not self.inputs([field], READING))

    def account(self, field: str) -> None:
        """Find every meaning that a field may still have, and ask if there are several."""
        draft = self.draft
        is_harmless = stem(field) in HARMLESS or stem(field.partition(".")[0]) in ("debug", "context")
        is_harmless &= not any(type(w) is str and known_meaning(w) in ("ok", "fail") for w in self.answers([field]))
        is_harmless &= 200 not in self.answers([field]) or not all(map(known_meaning, self.answers([field])))
        found = [] if is_harmless else [*self._as_value(field), *self._as_outcome(field), *self._as_identity(field)]
        found = [each for each in found if not draft.is_given(each)]
        is_needed = found[:1] == ["output"] and self._lacks_answers() and self.answers([field], READING)
        if "outcome" in found and self._is_surely_outcome(field):
            meanings = ["outcome"]
        elif "error" in found and self._is_surely_error(field):
            meanings = ["error"]
        elif "key" in found and head(field) in MAYBE_KEYS and not draft.having("key") and "output" not in found:
            meanings = ["key"]
        elif is_needed:
            fit, *others = (self.fit_as_answer(each) for each in (field, *self.free()))
            is_sure = (
                fit > 1 and sum(each > 0 and each >= fit - 1 for each in others) == 1
            )  # and without it no read has an answer
            meanings = [each for each in found if each in ("output", "value")] if is_sure else [*found, "none"]
        else:
            meanings = ["none", *found]
        kept = {each: [] if each in ("none", "client") else draft.having(each) for each in meanings}
        options = {"no meaning" if m == "none" else f"the {m}": field_option(m, field, *kept[m]) for m in meanings}
        draft.ask(f"what `{field}` is", options)
        is_node = meanings == ["none"] and self.named("node")[:1] == [field] and not draft.having("node")
        draft.give("node" if is_node else meanings[0], field)

    def _is_surely_outcome(self, field: str) -> bool:
        """Whether the field has words for failures, and one for success: a known one, or the one beside answers."""
        said = self.answers([field])
        if any(str(each).lower() in ("no", "false", "running", "pending", "open", "crash") for each in said):
            return False
        cells = zip(self.column(field, answered=True), self.proofs(), strict=True)
        good = {each for each, answer in cells if answer}
        known = {each: known_meaning(each) for each in said if type(each) is str and len(each) > 1}
        failures = {each for each, meaning in known.items() if meaning in ("fail", "info")}
        has_success = "ok" in known.values() or (len(good) == 1 and good <= known.keys() - failures)
        return bool(failures) and has_success and known.keys() == said and said.isdisjoint(self.written())

    def _is_surely_error(self, field: str) -> bool:
        """Whether the field has nothing but reports of failures, and one of them is beside a read without an answer."""
        said = self.answers([field])
        are_failures = all(type(each) is str and (re.search(FAILURE, each) or is_negative(each)) for each in said)
        return are_failures and bool(self.answers([field], READING)) and stem(field) not in CIRCUMSTANCES

    def _as_value(self, field: str) -> Iterator[str]:
        """A field may hold the answers or the inputs of operations that have none so far."""
        draft, kinds, cells = self.draft, {*self.kinds}, self.column(field, answered=True)
        outputs, read = draft.having("output", "value"), elements(self.answers([field], READING))
        is_varied = len({*cells}) > 1 and not suggested(field).keys() & {"remark", "id"}
        is_partial = self._is_late(field)
        if 200 in cells and all(map(known_meaning, {*cells})):  # statuses of HTTP
            return
        is_given = draft.invocations and self.inputs([field], READING) >= self.answers([field], READING) != set()
        if not is_partial and (is_given or "remark" in suggested(field) or stem(field) in CIRCUMSTANCES):
            return
        is_unread = self.read().isdisjoint(self.written())
        silent = {
            kind for kind in kinds - (WRITING - {"add"}) if not self.answers(draft.having("output", "swapped"), {kind})
        }
        silent -= {kind for kind in READING & kinds if self.answers(outputs, {kind})}
        own = self.answers([field], silent) if self.is_only_of(field, silent, answered=True) else set()
        is_answer = own and (is_partial or bool in map(type, own))
        is_read = is_unread and read & self.written() and (is_partial or read <= self.written())
        is_the_only = (
            self._lacks_answers()
            and read
            and (is_partial or WRITING.isdisjoint(kinds - {"add"}) or self.is_only_of(field, READING, answered=True))
        )
        if is_answer or (is_varied and (is_read or is_the_only or self.fit_as_answer(field))):
            yield "output"
        are_amounts = {*map(type, self.inputs([field], COUNTING))} == {int} and not self.inputs(
            draft.having("input"), COUNTING
        )
        is_written = is_unread and self.inputs([field], WRITING) & self.read()
        if (are_amounts or is_written) and self.is_only_of(field, CHANGING):
            yield "input"
        if are_amounts and is_varied and is_the_only:
            yield "value"

    def _as_outcome(self, field: str) -> Iterator[str]:
        """A field may mark failures if no other one does, and if it marks no read that has an answer."""
        cells = self.column(field, answered=True)
        said = {each for each, end in zip(cells, self.completed, strict=True) if end is not None}
        types = {*map(type, said - {None})}
        if self.draft.fields.get("outcome") == () or "remark" in suggested(field) or len(types) != 1:
            return
        known = {known_meaning(each) for each in said - {None} if len(str(each)) > 1 or said == {"Y", "N"}} - {None}
        if suggested(field).keys() & {"input", "key", "client", "value", "id"}:
            return
        if stem(field) in CIRCUMSTANCES and not known:
            return
        is_flag = types == {bool} or (types == {str} and len(said - {None}) == 2)
        beside = {row[1:] for row in self.rows([field, *self.draft.having("outcome")], answered=True) if row[0]}
        is_reason = None in said and ("fail" in known or beside == {(False,)})
        if self.has_outcomes() and not (is_reason or (is_flag and self.is_only_of(field, CHANGING, answered=True))):
            return
        if len(said) == 1 and not (types == {str} and known & {"fail", "info"}):
            return
        good = {each for each, answer in zip(cells, self.proofs(), strict=True) if answer}
        if (said & {None, 0} or types == {bool}) and not any(good) and (types != {int} or len(said) <= 3):
            yield "error"
        if types == {bool}:
            yield from ["outcome"] * (False not in good)
        elif types == {int}:
            yield from ["outcome"] * (len(good) <= 1 and (all(map(known_meaning, said)) or said - {None} == {0, 1}))
        elif (
            types == {str}
            and len(said) <= FEW
            and (is_flag or None not in good)
            and good != said
            and (known or None not in said)
        ):
            is_name = all(re.search(r"\d|^.$", each) for each in said - {None})
            if (known and not {*map(known_meaning, good)} & {"fail", "info"}) or (len(good) <= 1 and not is_name):
                yield "outcome"

    def _as_identity(self, field: str) -> Iterator[str]:
        """A field may be the client if its operations never overlap, and the key if values stay within it."""
        draft, cells = self.draft, self.column(field)
        said = {*cells}
        if (
            None in said
            or len(said) == 1
            or {*map(type, said)} & {bool, float}
            or suggested(field).keys() & {"remark", "time"}
        ):
            return
        repeats = len(said) < len(cells) or len(cells) <= 3
        has_client = len({*self.rows(draft.having("client"))}) > 1 or draft.invocations
        are_tied = not {*self.invoked}.isdisjoint(self.completed)
        is_sequential = repeats and not has_client and not self._overlap([field])
        if is_sequential and ("release" in self.kinds or are_tied):
            yield "client"
        keys = draft.having("key")
        repeats &= not all(type(each) is str and len(each) > 1 and known_meaning(each) for each in said)
        if not repeats or {"transfer", "txn"} & {*self.kinds} or self.determines(keys, field):
            return
        inside, across = self._flows(cells)
        if stem(field) in CIRCUMSTANCES or (is_sequential and (across or not inside) and self._is_no_chance(len(said))):
            return
        is_phase = len([*groupby(cells)]) == len(said)
        if any(stem(each) in OFFICIAL or len(self.inputs([each])) > 1 for each in keys):
            if inside and not across and not is_phase and (inside > 1 or int not in map(type, said)):
                yield from ["key"] * (not self.determines(draft.having("client"), field) or inside > 1)
        elif across <= (0 if is_phase and int in map(type, said) else 1 + inside // 4):
            yield "key"

    def _is_no_chance(self, groups: int) -> bool:
        """Whether so many operations overlap that some would share a group, if groups were not clients."""
        calls = sorted(self.invoked)
        spans = [(call, end) for call, end in zip(self.invoked, self.completed, strict=True) if end is not None]
        pairs = sum(max(bisect_left(calls, end) - bisect_right(calls, call), 0) for call, end in spans)
        return (1 - 1 / groups) ** pairs < 1 / 1000

    def _flows(self, groups: Sequence[Any]) -> tuple[int, int]:
        """How many values were read in the group in which they were written, and how many only in another one."""
        homes = defaultdict(set)
        if COUNTING & {*self.kinds} or ("add" in self.kinds and tuple not in map(type, self.read(whole=True))):
            return 0, self._sums_across(groups)
        inputs = self.rows(self.draft.having("input", "value", "new"))
        for group, kind, row in zip(groups, self.kinds, inputs, strict=True):
            for value in elements(row) if kind in CHANGING else ():
                homes[value].add(group)
        reads = {(group, v) for group, each in zip(groups, self.proofs(), strict=True) for v in elements([each])}
        found = [group in homes[value] for group, value in reads if value in homes]
        return found.count(True), found.count(False)

    def _sums_across(self, groups: Sequence[Any]) -> int:
        """How many answers of a counter are greater than all that was added in their group."""
        if not {*self.kinds} <= {"inc", "add", "read", "get"} or len(self.kinds) < len(self.layout.asked):
            return 0
        added: Counter[Any] = Counter()
        inputs = self.rows(self.draft.having("input", "value"))
        for group, kind, row in zip(groups, self.kinds, inputs, strict=True):
            added[group] += 0 if kind in READING else next((each for each in row if type(each) is int), 1)
        sums = [(group, each) for group, each in zip(groups, self.proofs(), strict=True) if type(each) is int]
        return sum(added[group] < each <= added.total() for group, each in sums)
