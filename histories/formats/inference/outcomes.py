"""Infers the meaning of each distinct word that says how an operation ended."""

import re
from collections.abc import Sequence
from itertools import compress
from typing import Any, Final

from ...reading import word
from ..application.operations import Cells
from ..field_names import stem
from ..rows.table import Table
from ..vocabulary import CHANGING, CONDITIONAL, READING, REFUSABLE, TAKING, UNMET, WRITING, known_meaning, parts_of
from .draft import Draft
from .signs import elements, is_negative, is_taken, proves_answer

_SENTENCES: Final = 4
"""With more unknown errors than this, they are free text, which never says that nothing was done."""


def infer_outcomes(draft: Draft, table: Table) -> None:
    """Decide the words in the fields `type`, `outcome`, `error` and `remark`."""
    cells = Cells(draft.reading(), table)
    draft.names |= {name: name for name in sorted({*cells.renamed.values()})}
    if not (endings := [*cells.endings()]):
        return
    if "error" not in dict(endings) and (draft.options or cells.renamed):
        # Beside Jepsen's types, an error counts only if the user names it, or if it tells of a condition.
        for f, error in dict.fromkeys(zip(cells.f, cells.errors(), strict=True)):
            usual = "false" if f in CONDITIONAL and re.search(UNMET, str(error)) else None
            if error not in (None, "ok", "fail", "info") and (meant := draft.given_meaning(f, word(error)) or usual):
                draft.outcomes.setdefault(f, {})[word(error)] = meant
    evidence = _Evidence(cells, dict(endings).get("error", ()))
    for meaning, values in endings:
        column = _Column(draft, cells, evidence, meaning, values)
        for f, value in sorted(column.seen, key=repr):
            said, found = word(value), draft.outcomes.setdefault(f, {})
            if said not in found:
                own = f if known_meaning(value) else ""
                is_answer = known_meaning(value) == "ok" and (f, value) in evidence.answers  # the option is for that
                is_answer |= (meaning, value) == ("type", "ok")
                given = None if is_answer else draft.given_meaning(f, said)
                found[said] = given or draft.meaning(said, column.meanings(f, value), own)
        is_queue = meaning == "error" and any("empty" in str(w).lower() and known_meaning(w) for _, w in column.seen)
        if is_queue and {*draft.names.values()} == {"put", "get"} and not draft.having("key"):  # as in Python
            draft.names = {f: "enqueue" if kind == "put" else "dequeue" for f, kind in draft.names.items()}


class _Evidence:
    """Three marks for each operation, which hold for every column of endings.

    It is `proven` by an answer, `visible` as a change whose value was read, or `timed_out` with an error that leaves
    the outcome open.
    """

    def __init__(self, cells: Cells, errors: Sequence[Any]) -> None:
        kinds, inputs, outputs = cells.kinds, cells.inputs(), cells.outputs()
        written = elements({*compress(inputs, map(CHANGING.__contains__, kinds))})
        self.proven = [kind in READING and proves_answer(v, written) for kind, v in zip(kinds, outputs, strict=True)]
        read = elements({*compress(outputs, self.proven)})
        self.visible = [kind in WRITING and v in read for kind, v in zip(kinds, inputs, strict=True)]
        rows = zip(cells.f, kinds, outputs, strict=True)
        self.answers = {(f, answer) for f, kind, answer in rows if kind in READING and type(answer) is str}
        self.timed_out = [known_meaning(each) == "info" for each in errors]


class _Column:
    """A column of endings. `seen` has each operation with each of its words.

    A word is `proven`, `visible` or `timed_out` if an operation with that mark has it.
    """

    def __init__(self, draft: Draft, cells: Cells, evidence: _Evidence, meaning: str, values: Sequence[Any]) -> None:
        self.draft, self.meaning = draft, meaning
        rows = zip(cells.f, values, cells.layout.completed, strict=True)
        self.seen = {(f, w) for f, w, end in rows if w is not None or (end is not None and meaning == "outcome")}
        self.words = {each for _, each in self.seen}
        self.inner, self.words_of_all = {*values[1:-1]}, {*values}
        """A remark on the first or last record alone, or on all of them, may be about the whole history."""
        self.proven = {*compress(values, evidence.proven)}
        self.visible = {*compress(values, evidence.visible)}
        self.timed_out = {*compress(values, evidence.timed_out)}

    def meanings(self, f: str, value: Any) -> Sequence[str]:
        """The meanings that the word may have for this operation, the safest first."""
        known, is_proven = known_meaning(value), value in self.proven
        kinds = {self.draft.names[name] for name, each in self.seen if each == value}
        if self.meaning == "type" and (value in ("ok", "fail", "info") or len(self.words) == 1):
            return [known if known in ("fail", "info", "absent") else "ok"]
        if self.meaning == "remark":
            is_vague = value.lower() == "failure" or value not in self.inner or None not in self.words_of_all
            return ["ok"] if is_proven else ["info", "ok"] if is_vague else ["info"]
        if self.draft.names[f] in CONDITIONAL | {"cas"} and self._is_unmet(f, value):
            return ["false"]
        if known:
            return self._of_known(f, value, known, kinds)
        if is_proven or (self.meaning == "outcome" and self._is_success(f, value)):
            return ["ok"]
        if self.meaning == "error" and sum(known_meaning(each) is None for each in self.words) > _SENTENCES:
            return ["info"]
        if kinds == {"acquire"} and is_taken(value) and value.lower() != "locked":
            return ["fail"]
        if kinds <= READING:
            return ["info", "absent" if self.meaning == "error" else "ok", *["fail"] * bool(kinds & TAKING)]
        is_rare = None in self.proven or (not self.proven and kinds <= REFUSABLE - {"release"})
        is_error = self.meaning == "error" and is_rare
        is_error |= is_negative(value) or (type(value) is int and 0 in self.proven)
        return ["info", "fail"] if is_error else ["info", "ok", "fail"]

    def _is_unmet(self, f: str, value: Any) -> bool:
        """Whether the word says that the condition of a write did not hold. Of a cas, it may say less."""
        if self.draft.names[f] == "cas" and (value != 412 or self.draft.having("new")):
            return False
        is_missing = known_meaning(value) == "absent" and self.draft.names[f] != "create"
        return is_missing or re.search(UNMET, str(value)) is not None

    def _of_known(self, f: str, value: Any, known: str, kinds: set[str]) -> Sequence[str]:
        """The meanings of a known word. They differ from the usual one where the records beside it say so."""
        kind, has_errors, outcomes = self.draft.names[f], self.draft.having("error"), self.draft.having("outcome")
        is_read, is_proven, is_cas = kind in READING, value in self.proven, kind in CONDITIONAL | {"cas"}
        if known == "null":
            has_ok = self.meaning == "outcome" and any(name == f and known_meaning(w) == "ok" for name, w in self.seen)
            is_plain = not has_ok or (is_read and is_proven) or has_errors
            return ["null"] if is_plain else ["null", "info"] if is_read else ["info", "null"]
        if value is False and {*self.draft.having("found" if is_read else "swapped" * is_cas)} & {*outcomes}:
            return ["ok"]
        is_found = kinds <= READING and (kind in ("dequeue", "pop") or "ok" in map(stem, outcomes))
        if value is False and is_found and not is_proven and not has_errors:
            return ["info", "absent"]  # as Go's `value, ok := …`
        if kind == "cas" and str(value).lower() == "mismatch":  # it has seen another value
            return ["false"]
        if known == "absent" and kind not in CHANGING - {"delete"}:
            return ["ok" if is_proven else "absent"]
        if known == "absent":
            return ["fail"] if kind in REFUSABLE or type(value) is int else ["info", "ok", "fail"]
        if known == "fail" and self.meaning != "error" and value in self.timed_out and not is_read:
            return ["fail", "info"]
        is_refusal = re.search("(?i)condition|conflict|mismatch|abort|reject|refus|roll.*back", str(value))
        is_no = kind in REFUSABLE | {"txn"} and str(value).lower() in ("false", "no", "n") and not has_errors
        has_no_timeouts = value is False and self.draft.having("unknown")  # they have a field of their own
        if known == "info" and (((is_refusal or has_no_timeouts) and kind in CHANGING | TAKING) or is_no):
            return ["info", "fail"]
        return ["ok", known] if known != "ok" and is_proven and is_read else [known]

    def _is_success(self, f: str, value: Any) -> bool:
        """Whether an unknown outcome is the only one that can say done: in the file, or for an operation it names."""
        hopeful = {w for w in self.words if (known_meaning(w) or is_negative(w)) not in ("fail", "info", True)}
        is_named = str(value).lower().startswith(f.lower()[:3]) and str(value).lower().endswith("ed")
        is_code = re.search(r"\d\d", str(value)) is not None  # a refused write that was read may be the very bug
        is_named |= "ok" in parts_of(str(value)) or (value in self.visible and not is_code)
        is_own = is_named and {each for each in hopeful if (f, each) in self.seen} == {value}
        are_codes = bool(self.words - {0, 1, None}) and self.words <= {None, *range(200)}  # not those of HTTP
        is_zero = type(value) is int and value == 0 and are_codes
        return is_own or is_zero or (hopeful == {value} and len(self.seen) > 1)
