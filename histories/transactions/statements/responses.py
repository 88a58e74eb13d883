"""Reads the answer to a statement: its outcome, the number of rows that it changed, and its result.

Drivers put these in any field. `UPDATE 1` may be a status or a result, and an error may stand in place of the rows.
An unknown word is a question, and is never taken for a success.
"""

import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec
from msgspec import Struct

from ...field_mapping import ALL, option_token
from ...formats.error_texts import is_lost, text_of_error
from ...formats.inference.draft import MappingBuilder
from ...formats.inference.errors import DoubtfulErrors, answers_in
from ...formats.inference.hints import is_negative
from ...formats.parsers.forms import value_of
from ...formats.parsers.lines import Record
from ...formats.vocabulary import (
    MAYBE_NO_ROWS,
    NO_ROWS,
    NOTICE,
    REFUSED,
    UNSURE,
    count_in,
    is_blank,
    known_meaning,
    rollback_scope,
)
from ...operation import Outcome
from ..columns import DELETE, SCAN
from .remarks import Remarks, tells_of_trouble
from .statement import BEGIN, COMMIT, ENDS, READ, STEPS, Statement

WORDS: Final = 4
"""How many unknown words get a question each. All further ones share one question."""


class StatementResult(Struct, gc=False):
    """The number of rows and the result of a statement; None where the log has none."""

    count: int | None = None
    result: Any = None


class Answers:
    """The answers in a log. A text that was `written` is a value, even if it is a word such as `timeout`."""

    def __init__(self, draft: MappingBuilder, statements: Sequence[Statement], written: Collection[Any]) -> None:
        self.draft, self.written = draft, written
        self.errors, self.counts = draft.having("error"), draft.having("rows")
        self.outcomes, self.outputs = draft.having("outcome", "type"), draft.having("output")
        self.results = draft.having("value", "output")
        commits = (each.response for each in statements if each.kind == COMMIT and each.response)
        self.codes = {code for record in commits for f in self.results if type(code := record.get(f)) is int}
        """The numbers that commits answered."""
        self.has_texts = str in map(type, written)
        self.meanings: dict[tuple[Any, ...], str] = {}
        self.asked: set[str] = set()
        self.doubtful = DoubtfulErrors(draft)
        self.remarks = [Remarks(field, statements, self._has_succeeded) for field in draft.having("remark")]

    def read(self, statement: Statement, *, has_input: bool = False) -> StatementResult:
        """The answer. This also sets the outcome and the error of the statement.

        With `has_input`, the field for values has what the statement wrote, and no result.
        """
        record, kind, answer = statement.response, statement.kind, StatementResult()
        if record is None:
            statement.outcome = "info"
            return answer
        said = [("error", _text(value)) for field in self.errors if (value := record.get(field))]
        said += [("outcome", value) for field in self.outcomes if (value := record.get(field)) is not None]
        result_fields = self.outputs if has_input else self.results
        for field in result_fields:
            if (value := record.get(field)) is not None and not (has_input and value in self._inputs(statement)):
                self._take(decoded(value), kind, answer, said)
        for field in self.counts:
            if type(value := record.get(field)) is int:
                answer.count = value if value >= 0 else answer.count  # drivers give -1 where they do not count
            elif value is not None:
                self._take(decoded(value), kind, answer, said)
        if said:
            self._conclude(statement, answer, said)
        if self.remarks and statement.outcome != "fail" and kind in (*STEPS, COMMIT):
            texts = [text for each in self.remarks if (text := each.doubtful(record))]
            known = [text for text in texts if rollback_scope(text)]  # beside these, `level=error` adds nothing
            self._conclude(statement, answer, [*said, *(("note", text) for text in known or texts)])
        return answer

    def ask(self) -> None:
        """Note the question about the errors that may be answers, once all statements are read."""
        self.doubtful.ask()

    def has_error(self, statement: Statement) -> bool:
        """Whether a statement has an error, also in the place of its result."""
        record = statement.response or {}
        words = (record.get(field) for field in (*self.outcomes, *self.results, *self.draft.having("remark")))
        return any(map(record.get, self.errors)) or any(
            isinstance(each, str) and rollback_scope(each) for each in words
        )

    def _has_succeeded(self, record: Record) -> bool:
        """Whether a record has rows, or a count of some."""
        cells = (decoded(record.get(field)) for field in (*self.counts, *self.results))
        return any((type(each) is int and each > 0) or (type(each) is list and each) for each in cells)

    def _inputs(self, statement: Statement) -> list[Any]:
        return [statement.request.get(field) for field in self.draft.having("input", "value")]

    def _take(self, value: Any, kind: str, answer: StatementResult, said: list[tuple[str, Any]]) -> None:
        """Note one cell as the result, as a count, or as a word about the outcome."""
        if kind == COMMIT and isinstance(value, list | tuple | dict) and value:
            said.append(("result", _text(value)))
        elif isinstance(value, list | tuple | dict):
            answer.result = value if value or answer.result is None else answer.result
        elif kind in (READ, SCAN) and answer.result is None:
            meaning = self._meaning("read", kind, value) if type(value) in (str, bool) or value == -1 else "value"
            if meaning == "value":
                answer.result = value
            else:
                said.append(("read", value))
        elif type(value) is int and kind != COMMIT:
            answer.count = value if value >= 0 else answer.count
        else:
            said.append(("result", value))

    def _conclude(self, statement: Statement, answer: StatementResult, said: Sequence[tuple[str, Any]]) -> None:
        """Find the outcome and the count in the words. A refusal counts unless another word leaves it open."""
        troubles: dict[str, str] = {}
        for place, value in said:
            is_remark = place in ("error", "note") and self._is_answered(statement.kind, answer, said)
            meaning = self._meaning("remark" if is_remark else place, statement.kind, value_of(value))
            if meaning in ("fail", "info"):
                is_open = meaning == "info" and _is_unsure(str(value))
                troubles[str(value)] = "open" if is_open else meaning
            elif meaning == "absent":
                answer.count = 0
            elif isinstance(value, str) and (count := count_in(value)) is not None:
                answer.count, statement.has_tag = count, value.isupper()
        if troubles:
            outcome: Outcome = "fail" if "fail" in troubles.values() and "open" not in troubles.values() else "info"
            statement.outcome, statement.error = outcome, ": ".join(troubles)

    def _is_answered(self, kind: str, answer: StatementResult, said: Sequence[tuple[str, Any]]) -> bool:
        """Whether the log has rows, a count or a word for success. Recorders also write `[]` and 0 after an error."""
        words = (value for place, value in said if place != "error" and isinstance(value, str))
        return bool(answer.result or answer.count) or any(_known(each, kind) == "ok" for each in words)

    def _meaning(self, place: str, kind: str, value: Any) -> str:
        """The meaning of a word in an `error`, an `outcome`, a `result`, or in place of what a `read` found.

        A `note` is a text in a field that also has other texts. A `remark` is an error or a note beside an answer.
        """
        key = place, kind, type(value), value
        if key not in self.meanings:
            self.meanings[key] = self._decided(place, kind, value)
        return self.meanings[key]

    def _decided(self, place: str, kind: str, value: Any) -> str:
        f, said = "read" if kind in (READ, SCAN) else "write" if kind in STEPS else kind, option_token(value)
        if given := self.draft.given_meaning(f, said):
            self.draft.outcomes.setdefault(f, {})[said] = given
            return given
        if place == "remark":
            meanings = self._of_remark(kind, value)
        elif place == "note":
            meanings = self._of_note(kind, value)
        else:
            meanings = self._of_read(kind, value) if place == "read" else self._of_word(place, kind, value)
        if len(meanings) == 1:
            return meanings[0]
        if meanings[0] == "info" and {*meanings} <= {"info", "fail", "absent"}:
            return self.doubtful.decide(f, said, meanings)
        if said not in self.asked and len(self.asked) >= WORDS:
            return self.draft.given_meaning(f, ALL) or self.draft.meaning(ALL, meanings, f)
        self.asked.add(said)
        return self.draft.meaning(said, meanings, "" if isinstance(value, str) and place != "remark" else f)

    def _of_read(self, kind: str, value: Any) -> Sequence[str]:
        """The meanings that a word may have where the rows or the value of a read should be."""
        if value in self.written or (isinstance(value, str) and re.fullmatch(r"-?[\d.]+", value)):
            return ("value",)
        if not isinstance(value, str):
            return ("value",) if value is True else ("value", "null")
        known = _known(value, kind)
        if known == "info" and (re.search(MAYBE_NO_ROWS, value) or answers_in(value, "read")):
            return ("info", "null")
        if known in ("fail", "info", "absent", "null") or count_in(value) is not None:
            return (known or "ok",)
        if known == "ok" or is_negative(value):
            return ("null", "info", "value")
        return ("value",) if self.has_texts and kind == READ else ("value", "null")

    def _of_remark(self, kind: str, value: Any) -> Sequence[str]:
        """The meanings of an error beside an answer. The answer may be left over from an earlier statement."""
        meanings = self._of_word("error", kind, value)
        if _is_notice(value):
            return meanings[:1]
        is_settled = rollback_scope(str(value)) or "ok" in meanings or {*meanings}.isdisjoint(("info", "fail"))
        return meanings if is_settled else (*meanings, "ok")

    def _of_note(self, kind: str, text: str) -> Sequence[str]:
        """The meanings of a text that may be an error. Only that of a known engine surely is one."""
        meanings = self._of_word("error", kind, text)
        if rollback_scope(text) or "ok" in meanings:
            return meanings
        return (*meanings, "ok") if tells_of_trouble(text) else ("ok", *meanings)

    def _of_word(self, place: str, kind: str, value: Any) -> Sequence[str]:
        """The meanings that an error, an outcome, or the result of a change or of a commit may have."""
        if kind not in (*STEPS, COMMIT):  # whatever a begin or a rollback answers, the statements around it tell more
            return ("fail",) if kind == BEGIN and rollback_scope(str(value)) else ("ok",)
        is_http = place == "outcome" and known_meaning(value) is not None
        if type(value) is int and place != "error" and not is_http and not rollback_scope(str(value)):
            return ("ok",) if self._is_success(place, value) else ("info", "ok", "fail")
        if value is False and kind == DELETE:
            return ("absent",) if place == "result" else ("info", "fail", "absent")
        if value is False:
            return ("info", "fail")
        if _is_notice(value):
            return ("ok", "info")
        known = _known(value, kind)
        if known == "absent" and kind in ENDS:
            return ("info", "fail")
        if known in (None, "info") and kind in STEPS and re.search(MAYBE_NO_ROWS, str(value)):
            return ("info", "fail", "absent")
        if known == "info" or (place == "error" and (known is None or value is True)):
            return ("info", *answers_in(value, "read" if kind in (READ, SCAN) else "txn"))
        if known is not None:
            return (known,)
        return ("info", "fail") if is_negative(value) else ("info", "ok", "fail")

    def _is_success(self, place: str, code: int) -> bool:
        """Whether a number is 0 as in C, the one count that all commits give, or one of the versions that they give."""
        if code == 0:
            return 1 not in self.codes
        is_count = self.codes == {code} and abs(code) == 1
        is_version = code > 0 and len(self.codes) > WORDS
        return place == "result" and (is_count or is_version)


def _known(value: Any, kind: str) -> str | None:
    """The usual meaning of a word, also of the messages of databases."""
    text = str(value)
    if is_blank(value):
        return "null"
    if isinstance(value, str) and (count := count_in(text)) is not None:
        return "ok" if count or kind not in (READ, SCAN) else "null"
    if rollback_scope(text):
        return "fail"
    if re.search(NO_ROWS, text):
        return "absent"
    if re.search(REFUSED, text):
        return "info" if _is_unsure(text) else "fail"
    return known_meaning(value)


def _is_notice(value: Any) -> bool:
    """Whether this is a notice or a warning that tells of no refusal and of no lost connection."""
    text = str(value)
    return bool(re.match(NOTICE, text)) and not (rollback_scope(text) or re.search(REFUSED, text) or _is_unsure(text))


def _is_unsure(text: str) -> bool:
    return is_lost(text) or re.search(UNSURE, text) is not None


def _text(value: Any) -> Any:
    return text_of_error(value) if isinstance(value, list | tuple | dict) else value


def decoded(cell: Any) -> Any:
    """The value in a cell that may hold JSON."""
    if type(cell) is str and cell[:1] in ("[", "{"):
        with suppress(msgspec.DecodeError, RecursionError):
            return msgspec.json.decode(cell)
    return cell
