"""Detects strings that the checker distinguishes, but the engine may treat as equal, such as 'Ann' and 'ann'."""

import re
import unicodedata
from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.errors import HistoryError

from .execution import Execution
from .query import SELECT
from .statement import RESET, SETTING, ErrorLocation, Statement

# Matches `citext`, and any collation but the binary ones.
_INEXACT: Final = re.compile(r"(?i)\bcitext\b|collat(?:e|ion\w*)\b(?!\W*(?:to\W+)?(?:c|posix|binary|\w+_bin)\b)")


def has_collation(statements: Sequence[Statement]) -> bool:
    """Return whether the setup names a collation under which different strings may be equal."""
    return any(_INEXACT.search(statement.text) for statement in statements if statement.kind in (SETTING, RESET))


def require_exact_comparisons(executions: Sequence[Execution], location: ErrorLocation, *, is_collated: bool) -> None:
    """Raise HistoryError for a condition whose string differs from a written one only in case, accents or padding.

    The engine may use such a collation even if the log names none, as MariaDB does by default. That is detected only if
    a statement finds rows by a string that was never written.
    """
    compared = [
        (execution, name, text)
        for execution in executions
        if is_collated or execution.rows or execution.response.count
        for index, name in execution.query.where.compared.items()
        if isinstance(text := execution.constants[index], str)
    ]
    spellings: dict[tuple[str, str], set[str]] = {}  # (column, folded text) -> the written spellings.
    if compared:
        for name, text in {*_written_texts(executions, location)}:
            spellings.setdefault((name, _folded(text)), set()).add(text)
    for execution, name, text in compared:
        written = spellings.get((name, _folded(text)), set())
        if (others := written - {text}) and (is_collated or text not in written):
            location.statement = execution.statement
            advice = "use one spelling for each string"
            raise HistoryError(f"the collation of the column {name} may treat {text!r} as {min(others)!r}: {advice}")


def _written_texts(executions: Sequence[Execution], location: ErrorLocation) -> Iterator[tuple[str, str]]:
    for execution in executions:
        if execution.query.verb != SELECT:
            location.statement = execution.statement
            written_rows = execution.inserted() if execution.query.inserted else [execution.assigned()]
            for row in written_rows:
                yield from ((name, value) for name, value in row.items() if isinstance(value, str))


def _folded(text: str) -> str:
    if not text.isascii():
        text = "".join(char for char in unicodedata.normalize("NFKD", text) if not unicodedata.combining(char))
    return text.casefold().rstrip(" ")
