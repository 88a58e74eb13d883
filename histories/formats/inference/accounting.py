"""Finds the meanings that the values allow for a field whose name says nothing, and asks if there are several."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any

from ...reading import field_option
from ..field_names import HARMLESS, MAYBE_KEYS, OFFICIAL, head, stem
from ..vocabulary import CHANGING, COUNTING, READING, WRITING, known_meaning
from .intervals import overlap
from .qualifiers import doubt_about
from .sample import Field
from .signs import elements, types
from .values import FEW, Values


class Accounting(Values):
    """The fields that have no meaning yet, and what their values show."""

    def account(self, field: Field) -> None:
        """Find every meaning that a field may still have, and ask if there are several."""
        draft, said = self.draft, field.answers()
        has_codes = 200 in said and all(map(known_meaning, said))  # of HTTP
        has_words = types(said) == {str} and {*map(known_meaning, said)} & {"ok", "fail"}
        is_harmless = field.stem in HARMLESS or stem(field.name.partition(".")[0]) in ("debug", "context")
        found = [] if is_harmless or has_codes else [*self._as_value(field)]
        found += self._as_outcome(field) if not is_harmless or has_codes or has_words else ()
        found += () if is_harmless else self._as_identity(field)
        found += ["output"] * ("output" not in found and self._fills_answers(field))
        found = [each for each in found if not draft.is_given(each)]
        if "outcome" in found and self.is_surely_outcome(field):
            meanings = ["outcome"]
        elif "key" in found and "output" not in found and self._is_surely_key(field):
            meanings = ["key"]
        elif found[:1] == ["output"] and self._lacks_answers(field) and field.answers(READING):
            fit, *others = map(self.fit_as_answer, (field, *self.free()))
            is_sure = fit > 1 and sum(each >= fit - 1 for each in others) == 1  # the field is among the others
            meanings = [each for each in found if each in ("output", "value")] if is_sure else [*found, "none"]
        else:
            meanings = ["none", *found]
        kept = {each: [] if each in ("none", "client") else draft.having(each) for each in meanings}
        options = {"no meaning" if m == "none" else f"the {m}": field_option(m, field.name, *kept[m]) for m in meanings}
        if meanings[0] == "none" and {str(each).lower() for each in field.inputs()} in ({"nx"}, {"*"}):
            options |= {} if draft.is_given("ifabsent") else {"only if absent": field_option("ifabsent", field.name)}
        draft.ask(f"what `{field.name}` is", options, doubt_about(self, field) if meanings[0] == "none" else None)
        is_node = meanings == ["none"] and self.free("node")[:1] == [field] and not draft.having("node")
        self.give("node" if is_node else meanings[0], [field])

    def fit_as_answer(self, field: Field) -> int:
        """How many signs there are that the field holds the answers of reads, if no other field is known to."""
        said = field.answers(READING) - {()}
        if not (said and self._lacks_answers(field)):
            return 0
        if "transfer" in self.present or tuple in types(said):
            return 2 * (tuple in types(said))
        is_counter, written = bool(self.present & (COUNTING | {"add"})), {*map(str, self.written())}
        fitting = sum(each.isdecimal() if is_counter else each in written for each in map(str, said))
        is_rich, is_late = fitting > 2 and not is_counter, self.is_late(field)
        is_own = is_late and field.is_only_of(READING | COUNTING, answered=True)
        return 0 if 2 * fitting < len(said) and not (fitting and is_own) else 1 + is_rich + is_late + is_own

    def _fills_answers(self, field: Field) -> bool:
        """Whether only reads have the field, and only those reads that have no answer elsewhere."""
        cells = (each.of(READING, answered=True) for each in (field, self.having("output", "value")))
        beside = {answer for own, answer in zip(*cells, strict=True) if own is not None}
        return beside == {None} and not field.answers(self.present - READING) and not self.present <= READING

    def _lacks_answers(self, field: Field) -> bool:
        """Whether reads lack answers without the field. Those of registers may all be null, if it has none better."""
        may_be_null = self.having("output", "value") and self.present.isdisjoint(COUNTING | {"add", "transfer"})
        is_better = field.is_only_of(READING, answered=True) and elements(field.answers(READING)) & self.written()
        return not self.read() and bool(is_better or not may_be_null)

    def _is_surely_key(self, field: Field) -> bool:
        """Whether the name is one for keys, no value crosses its groups, and no client keeps to one of them."""
        is_named = head(field.name) in MAYBE_KEYS or field.stem.endswith("key")
        is_of_clients = self.determines(self.draft.having("client"), field.name)
        return is_named and not self.draft.having("key") and not is_of_clients and not self._flows(field.asked)[1]

    def is_surely_outcome(self, field: Field) -> bool:
        """Whether the field has words for failures, and one for success: a known one, or the one beside answers."""
        said, good = field.answers(), self.beside_answers(field)
        if any(str(each).lower() in ("no", "false", "running", "pending", "open", "crash") for each in said):
            return False
        known = {each: known_meaning(each) for each in said if type(each) is str and len(each) > 1}
        failures = {each for each, meaning in known.items() if meaning in ("fail", "info")}
        has_success = "ok" in known.values() or (len(good) == 1 and good <= known.keys() - failures)
        return bool(failures) and has_success and known.keys() == said and said.isdisjoint(self.written())

    def _as_value(self, field: Field) -> Iterator[str]:
        """A field may hold the answers or the inputs of operations that have none so far."""
        read, written, is_late = elements(elements(field.answers(READING))), self.written(), self.is_late(field)
        is_given = self.draft.invocations and field.inputs(READING) >= field.answers(READING) != set()
        if not is_late and (is_given or field.suggests("remark") or field.is_circumstance):
            return
        is_varied = len({*field.answered}) > 1 and not field.suggests("remark", "id")
        is_unread, answered = elements(self.read()).isdisjoint(written), self.having("output", "swapped")
        silent = {kind for kind in self.present - (WRITING - {"add"}) if not answered.answers({kind})}
        silent -= {kind for kind in READING | {"acquire"} if self.having("value").answers({kind})}
        own = field.answers(silent) if field.is_only_of(silent, answered=True) else set()
        are_sums = silent & COUNTING and types(own) == {int} and not field.suggests("index")
        is_read = is_unread and read & written and (is_late or read <= written)
        may_be_any = is_late or self.present.isdisjoint(WRITING - {"add"}) or field.is_only_of(READING, answered=True)
        is_the_only = self._lacks_answers(field) and read and may_be_any
        is_answer = is_varied and (is_the_only or are_sums or self.fit_as_answer(field))
        if is_read or is_answer or (own and (is_late or bool in types(field.answers(silent - READING)))):
            yield "output"
        are_amounts = types(field.inputs(COUNTING)) == {int} and not self.having("input").inputs(COUNTING)
        is_written = is_unread and field.inputs(WRITING) & elements(self.read())
        if (are_amounts or is_written) and field.is_only_of(CHANGING):
            yield "input"
        if are_amounts and is_varied and is_the_only:
            yield "value"

    def _as_outcome(self, field: Field) -> Iterator[str]:
        """A field may mark failures if no other one does, and if it marks no read that has an answer."""
        said = {each for each, end in zip(field.answered, self.completed, strict=True) if end is not None}
        words, good = said - {None}, self.beside_answers(field)
        known = {known_meaning(each) for each in words if len(str(each)) > 1 or said == {"Y", "N"}} - {None}
        kind = type(next(iter(words))) if len(types(words)) == 1 else None
        is_other = field.suggests("remark", "input", "key", "client", "value", "id")
        is_other |= field.is_circumstance and not known
        is_known_before = self.draft.invocations and None not in field.asked and len(field.inputs()) > 1
        is_constant = len(said) == 1 and not (kind is str and known & {"fail", "info"})
        if not kind or is_other or is_known_before or is_constant or self.draft.fields.get("outcome") == ():
            return
        is_flag = kind is bool or (kind is str and len(words) == 2)
        beside = {other for each, other in zip(field.answered, self.having("outcome").answered, strict=True) if each}
        is_reason = None in said and ("fail" in known or beside == {False})
        if self.has_outcomes() and not (is_reason or (is_flag and field.is_only_of(CHANGING, answered=True))):
            return
        is_measure = kind is int and len(said) > 3 and field.inputs()
        if (said & {None, 0} or kind is bool) and not any(good) and not is_measure:
            yield "error"
        are_codes = kind is int and len(good) <= 1 and (all(map(known_meaning, said)) or words == {0, 1})
        are_words = kind is str and len(said) <= FEW and (is_flag or None not in good) and good != said
        are_known = known and not {*map(known_meaning, good)} & {"fail", "info"}
        are_names = len(good) > 1 or all(re.search(r"\d|^.$", str(each)) for each in words)
        are_words = are_words and (known or None not in said) and (are_known or not are_names)
        if are_codes or are_words or (kind is bool and False not in good):
            yield "outcome"

    def _as_identity(self, field: Field) -> Iterator[str]:
        """A field may be the client if its operations never overlap, and the key if values stay within it."""
        cells, said, keys, client = field.asked, {*field.asked}, self.draft.having("key"), self.draft.having("client")
        repeats = len(said) > 1 and (len(said) < len(cells) or len(cells) <= 3)
        if None in said or not repeats or types(said) & {bool, float} or field.suggests("remark", "time"):
            return
        has_client = len({*self.joined(client)}) > 1 or self.draft.invocations
        is_needed = "release" in self.present or not {*self.invoked}.isdisjoint(self.completed)
        if is_needed and not has_client and not overlap(cells, self.invoked, self.completed):
            yield "client"
        are_words = all(type(each) is str and len(each) > 1 and known_meaning(each) for each in said)
        has_no_keys = {"transfer", "txn"} & self.present
        if are_words or field.is_circumstance or has_no_keys or self.determines(keys, field.name):
            return
        inside, across = self._flows(cells)
        is_phase = len([*groupby(cells)]) == len(said)
        is_clear = inside > 1 or (inside and int not in types(said) and not self.determines(client, field.name))
        has_key = any(stem(each) in OFFICIAL or len(self.field(each).inputs()) > 1 for each in keys)
        allowed = 0 if has_key or (is_phase and int in types(said)) else 1 + inside // 4
        if across <= allowed and (not has_key or (is_clear and not is_phase)):
            yield "key"

    def _flows(self, groups: Sequence[Any]) -> tuple[int, int]:
        """How many values were read in the group in which they were written, and how many only in another one.

        An answer of a counter comes from another group if it is greater than all that was added in its own.
        """
        homes, added = defaultdict(set), Counter[Any]()
        inputs = zip(groups, self.kinds, self.having("input", "value").asked, self.having("new").asked, strict=True)
        for group, _, given, new in (each for each in inputs if each[1] in CHANGING):
            added[group] += given if type(given) is int else 1
            for value in elements([given, new]):
                homes[value].add(group)
        answers = [*zip(groups, self.proofs(), strict=True)]
        if COUNTING & self.present or ("add" in self.present and tuple not in types(self.read())):
            only_grows = self.present <= {"inc", "add", "read", "get"} and len(self.kinds) == len(self.layout.asked)
            return 0, only_grows * sum(type(v) is int and added[group] < v <= added.total() for group, v in answers)
        reads = {(group, value) for group, answer in answers for value in elements([answer]) if value in homes}
        inside = sum(group in homes[value] for group, value in reads)
        return inside, len(reads) - inside
