"""Interprets the response to a logged statement: its outcome, its row count and its result.

Drivers put these in any field, so each status, error or message (a *token*) is classified by its text:

    token                         meaning
    UPDATE 1                      ok, with a row count of 1
    could not serialize access    fail: it had no effect
    connection reset              info: the outcome is unknown
    no rows in result set         absent: ok, with a row count of 0
    an unknown status             info, ok or fail

A token may also mean `null` (nothing) or `value` (ordinary data). The `_*_meanings` methods return all possible
meanings. The first is applied, and the others are reported as an ambiguity, so an unknown status is never assumed to
mean success. `rollback_scope(text)` is used here to test whether a text is a known database error.
"""

import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec
from msgspec import Struct

from ...field_mapping import ALL, option_token
from ...formats.error_texts import is_lost, text_of_error
from ...formats.inference.builder import MappingBuilder
from ...formats.inference.errors import AmbiguousErrors, definite_meanings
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
from .remarks import Remarks, reports_failure
from .statement import BEGIN, COMMIT, ENDS, READ, STEPS, Statement

MAX_SEPARATE_TOKENS: Final = 4
"""The number of unknown tokens that get separate questions. All further ones share one."""


class StatementResult(Struct, gc=False):
    """The number of rows and the result of a statement; None where the log has none."""

    count: int | None = None
    result: Any = None


class ResponseReader:
    """Interprets the responses in a log. A `written` string is a value, even if it looks like a status."""

    def __init__(self, builder: MappingBuilder, statements: Sequence[Statement], written: Collection[Any]) -> None:
        self.builder = builder
        self.written = written
        self.error_fields = builder.fields_for("error")
        self.count_fields = builder.fields_for("rows")
        self.outcome_fields = builder.fields_for("outcome", "type")
        self.output_fields = builder.fields_for("output")
        self.result_fields = builder.fields_for("value", "output")
        commits = (statement.response for statement in statements if statement.kind == COMMIT and statement.response)
        self.codes = {code for record in commits for f in self.result_fields if type(code := record.get(f)) is int}
        """The integers that commits returned."""
        self.has_texts = str in map(type, written)
        self.meanings: dict[tuple[Any, ...], str] = {}
        self.ambiguous_tokens: set[str] = set()
        self.ambiguous_errors = AmbiguousErrors(builder)
        self.remarks = [Remarks(field, statements, self._has_succeeded) for field in builder.fields_for("remark")]

    def read(self, statement: Statement, *, has_input: bool = False) -> StatementResult:
        """Return the statement's result, and set its outcome and error.

        With `has_input`, the `value` field holds the written value, not a result.
        """
        record = statement.response
        kind = statement.kind
        result = StatementResult()
        if record is None:
            statement.outcome = "info"
            return result

        # 1. Collect the result, the count and the tokens. Each token is paired with its source (see `_meaning`).
        tokens = [("error", _text(value)) for field in self.error_fields if (value := record.get(field))]
        tokens += [("outcome", value) for field in self.outcome_fields if (value := record.get(field)) is not None]
        result_fields = self.output_fields if has_input else self.result_fields
        for field in result_fields:
            if (value := record.get(field)) is not None and not (has_input and value in self._inputs(statement)):
                self._take(decoded(value), kind, result, tokens)
        for field in self.count_fields:
            if type(value := record.get(field)) is int:
                result.count = value if value >= 0 else result.count  # drivers give -1 where they do not count
            elif value is not None:
                self._take(decoded(value), kind, result, tokens)

        # 2. Derive the outcome. Unless it is a failure, also consult free-text fields such as `msg`.
        if tokens:
            self._conclude(statement, result, tokens)
        if self.remarks and statement.outcome != "fail" and kind in (*STEPS, COMMIT):
            texts = [text for remarks in self.remarks if (text := remarks.possible_failure(record))]
            # If there is a known database error, a text such as `level=error` adds nothing.
            database_errors = [text for text in texts if rollback_scope(text)]
            self._conclude(statement, result, [*tokens, *(("note", text) for text in database_errors or texts)])
        return result

    def ask(self) -> None:
        """Ask about the errors that may be definite results. Call this after reading all statements."""
        self.ambiguous_errors.ask()

    def has_error(self, statement: Statement) -> bool:
        """Return whether the statement has an error, including a known database error in another field."""
        record = statement.response or {}
        words = (
            record.get(field)
            for field in (*self.outcome_fields, *self.result_fields, *self.builder.fields_for("remark"))
        )
        has_error_field = any(map(record.get, self.error_fields))
        return has_error_field or any(isinstance(word, str) and rollback_scope(word) for word in words)

    def _has_succeeded(self, record: Record) -> bool:
        """Return whether the record has rows, or a positive count."""
        cells = (decoded(record.get(field)) for field in (*self.count_fields, *self.result_fields))
        return any((type(cell) is int and cell > 0) or (type(cell) is list and cell) for cell in cells)

    def _inputs(self, statement: Statement) -> list[Any]:
        return [statement.request.get(field) for field in self.builder.fields_for("input", "value")]

    def _take(self, value: Any, kind: str, result: StatementResult, tokens: list[tuple[str, Any]]) -> None:
        """Store one cell as the result, as the row count, or as a (source, value) entry of `tokens`."""
        if kind == COMMIT and isinstance(value, list | tuple | dict) and value:
            tokens.append(("result", _text(value)))
        elif isinstance(value, list | tuple | dict):
            result.result = value if value or result.result is None else result.result
        elif kind in (READ, SCAN) and result.result is None:
            meaning = self._meaning("read", kind, value) if type(value) in (str, bool) or value == -1 else "value"
            if meaning == "value":
                result.result = value
            else:
                tokens.append(("read", value))
        elif type(value) is int and kind != COMMIT:
            result.count = value if value >= 0 else result.count
        else:
            tokens.append(("result", value))

    def _conclude(self, statement: Statement, result: StatementResult, tokens: Sequence[tuple[str, Any]]) -> None:
        """Derive the outcome and the row count from the tokens. A timeout or lost connection overrides a rejection."""
        failures: dict[str, str] = {}  # Text -> `fail`, `info`, or `open` for a timeout or a lost connection.
        for source, value in tokens:
            is_error_with_result = source in ("error", "note") and self._has_result(statement.kind, result, tokens)
            meaning = self._meaning("remark" if is_error_with_result else source, statement.kind, value_of(value))
            if meaning in ("fail", "info"):
                is_open = meaning == "info" and _is_unsure(str(value))
                failures[str(value)] = "open" if is_open else meaning
            elif meaning == "absent":
                result.count = 0
            elif isinstance(value, str) and (count := count_in(value)) is not None:
                result.count = count
                statement.has_tag = value.isupper()  # PostgreSQL's `UPDATE 1`, unlike `1 row affected`.
        if failures:
            outcome: Outcome = "fail" if "fail" in failures.values() and "open" not in failures.values() else "info"
            statement.outcome = outcome
            statement.error = ": ".join(failures)

    def _has_result(self, kind: str, result: StatementResult, tokens: Sequence[tuple[str, Any]]) -> bool:
        """Whether the log has rows, a count or a word for success. Recorders also write `[]` and 0 after an error."""
        words = (value for source, value in tokens if source != "error" and isinstance(value, str))
        return bool(result.result or result.count) or any(_known(word, kind) == "ok" for word in words)

    def _meaning(self, source: str, kind: str, value: Any) -> str:
        """Return a token's meaning, cached. `source` says where it occurred.

        It is `error`, `outcome`, `result`, `read` (instead of a read's value), `note` (in a general-purpose text
        field), or `remark` (an error or note on a statement that also has a result).
        """
        key = source, kind, type(value), value  # The type keeps 1 and True apart.
        if key not in self.meanings:
            self.meanings[key] = self._decide_meaning(source, kind, value)
        return self.meanings[key]

    def _decide_meaning(self, source: str, kind: str, value: Any) -> str:
        f = kind  # The operation name in `--answers OPERATION:TOKEN=MEANING`.
        if kind in STEPS:
            f = "read" if kind in (READ, SCAN) else "write"
        token = option_token(value)
        if user_meaning := self.builder.user_meaning(f, token):
            self.builder.outcomes.setdefault(f, {})[token] = user_meaning
            return user_meaning

        if source == "remark":
            meanings = self._remark_meanings(kind, value)
        elif source == "note":
            meanings = self._note_meanings(kind, value)
        else:
            meanings = (
                self._read_meanings(kind, value) if source == "read" else self._status_meanings(source, kind, value)
            )

        if len(meanings) == 1:
            return meanings[0]
        if meanings[0] == "info" and {*meanings} <= {"info", "fail", "absent"}:
            return self.ambiguous_errors.decide(f, token, meanings)  # All such errors share one question.
        if token not in self.ambiguous_tokens and len(self.ambiguous_tokens) >= MAX_SEPARATE_TOKENS:
            return self.builder.user_meaning(f, ALL) or self.builder.choose_meaning(ALL, meanings, f)
        self.ambiguous_tokens.add(token)
        return self.builder.choose_meaning(token, meanings, "" if isinstance(value, str) and source != "remark" else f)

    def _read_meanings(self, kind: str, value: Any) -> Sequence[str]:
        """The meanings that a word may have where the rows or the value of a read should be."""
        if value in self.written or (isinstance(value, str) and re.fullmatch(r"-?[\d.]+", value)):
            return ("value",)
        if not isinstance(value, str):
            return ("value",) if value is True else ("value", "null")  # False and -1 may mean "not found".
        known = _known(value, kind)
        if known == "info" and (re.search(MAYBE_NO_ROWS, value) or definite_meanings(value, "read")):
            return ("info", "null")
        if known in ("fail", "info", "absent", "null") or count_in(value) is not None:
            return (known or "ok",)
        if known == "ok" or is_negative(value):
            return ("null", "info", "value")
        return ("value",) if self.has_texts and kind == READ else ("value", "null")

    def _remark_meanings(self, kind: str, value: Any) -> Sequence[str]:
        """Return the possible meanings of an error that comes with a result. It may be from an earlier statement."""
        meanings = self._status_meanings("error", kind, value)
        if _is_notice(value):
            return meanings[:1]
        is_settled = rollback_scope(str(value)) or "ok" in meanings or {*meanings}.isdisjoint(("info", "fail"))
        return meanings if is_settled else (*meanings, "ok")

    def _note_meanings(self, kind: str, text: str) -> Sequence[str]:
        """Return the possible meanings of a message. Only a known engine's error is definitely a failure."""
        meanings = self._status_meanings("error", kind, text)
        if rollback_scope(text) or "ok" in meanings:
            return meanings
        return (*meanings, "ok") if reports_failure(text) else ("ok", *meanings)

    def _status_meanings(self, source: str, kind: str, value: Any) -> Sequence[str]:
        """The meanings that an error, an outcome, or the result of a change or of a commit may have."""
        # For a begin or a rollback, the surrounding statements say more than the response.
        if kind not in (*STEPS, COMMIT):
            return ("fail",) if kind == BEGIN and rollback_scope(str(value)) else ("ok",)

        # Numeric codes and `false`.
        is_http = source == "outcome" and known_meaning(value) is not None
        if type(value) is int and source != "error" and not is_http and not rollback_scope(str(value)):
            return ("ok",) if self._is_success(source, value) else ("info", "ok", "fail")
        if value is False and kind == DELETE:
            return ("absent",) if source == "result" else ("info", "fail", "absent")
        if value is False:
            return ("info", "fail")
        if _is_notice(value):
            return ("ok", "info")

        known = _known(value, kind)
        if known == "absent" and kind in ENDS:  # A commit looks up no row, so "not found" is an error there.
            return ("info", "fail")
        if known in (None, "info") and kind in STEPS and re.search(MAYBE_NO_ROWS, str(value)):
            return ("info", "fail", "absent")
        if known == "info" or (source == "error" and (known is None or value is True)):
            # Also offer the definite meanings that the text allows. A lost connection allows none.
            return ("info", *definite_meanings(value, "read" if kind in (READ, SCAN) else "txn"))
        if known is not None:
            return (known,)
        return ("info", "fail") if is_negative(value) else ("info", "ok", "fail")

    def _is_success(self, source: str, code: int) -> bool:
        """Return whether a code means success: 0 as in C, the count that all commits return, or a commit version."""
        if code == 0:
            return 1 not in self.codes  # If other commits return 1, then 0 may mean false.
        is_count = self.codes == {code} and abs(code) == 1
        # Many different positive codes are taken for commit versions rather than statuses.
        is_version = code > 0 and len(self.codes) > MAX_SEPARATE_TOKENS
        return source == "result" and (is_count or is_version)


def _known(value: Any, kind: str) -> str | None:
    """Like `known_meaning`, but also recognizes database messages."""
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
    """Return whether this is a notice or warning that reports neither a rejection nor a lost connection."""
    text = str(value)
    return bool(re.match(NOTICE, text)) and not (rollback_scope(text) or re.search(REFUSED, text) or _is_unsure(text))


def _is_unsure(text: str) -> bool:
    return is_lost(text) or re.search(UNSURE, text) is not None


def _text(value: Any) -> Any:
    return text_of_error(value) if isinstance(value, list | tuple | dict) else value


def decoded(cell: Any) -> Any:
    """Decode a cell that holds a JSON array or object. Return other cells unchanged."""
    if type(cell) is str and cell[:1] in ("[", "{"):
        with suppress(msgspec.DecodeError, RecursionError):
            return msgspec.json.decode(cell)
    return cell
