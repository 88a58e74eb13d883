"""Shows decoded requests and replies in one short line each."""

import re
from collections.abc import Collection
from html import unescape
from typing import Final

from ..formatting.text import pluralize, printable
from .protocols.messages import Cell, Reply, Request, Row

MAX_CHARS: Final = 150
"""The maximum length of a statement, its parameters, or a row, in characters."""
MAX_ROWS: Final = 3

_WORD: Final = re.compile(r"\d+(?:\.\d+)?|[^\W\d_]+")
_STRING: Final = r"('(?:[^']|'')*')"  # An SQL string literal. Patterns match it first, to skip its content.


def request_text(request: Request) -> str:
    """Format a request, as in `POST /pay/7`, `SELECT state FROM orders WHERE id = $1 [7]` or `SET price 7`."""
    if request.language != "sql":
        return _line(" ".join((request.text, *(_line(str(cell), 100) for cell in request.parameters))))
    sql = _line(_brief(request.text))
    return f"{sql} [{_row(request.parameters)}]" if request.parameters else sql


def reply_text(reply: Reply, keywords: Collection[str] = ()) -> str:
    """Format a reply, as in `200 paid` or `UPDATE 1`. In a long result, prefer rows that contain a keyword."""
    all_rows = rows = _without_markup(reply.rows)
    if len(rows) > MAX_ROWS:
        rows = tuple(row for row in rows if not words_in(row).isdisjoint(keywords))[:MAX_ROWS] or rows[:MAX_ROWS]
    texts = [_row(row, reply.columns, keywords) for row in rows]
    if len(rows) < len(all_rows):
        texts.append(f"… ({pluralize(len(all_rows), 'row')})")
    status = "" if re.fullmatch(r"SELECT \d+", reply.status) else _line(reply.status)  # The rows imply it.
    return f"{status} {' | '.join(texts)}".strip() or "no rows"


def words_in(cells: Collection[Cell]) -> set[str]:
    """Split the cells into numbers and words: `order7` yields `order` and `7`."""
    return set(_WORD.findall(" ".join(filter(None, cells))))


def pattern_of(request: Request) -> str:
    """Return the request with its values masked: `POST /pay/#`, `UPDATE stock SET n = #` or `GET cart:#`."""
    arguments = request.parameters if request.language == "redis" else ()
    return re.sub(rf"{_STRING}|(?<![\w-])[\w-]*\d[\w-]*", "#", " ".join((request.text, *map(str, arguments))))


def _without_markup(rows: tuple[Row, ...]) -> tuple[Row, ...]:
    """Reduce an HTML body, such as an error page, to one row of plain text."""
    if not (rows and rows[0] and str(rows[0][0]).lower().startswith(("<!doctype html", "<html"))):
        return rows
    return ((unescape(re.sub(r"<[^<>]*>", " ", " ".join(str(cell) for row in rows for cell in row))),),)


def _brief(sql: str) -> str:
    """Remove the quotes around identifiers, and the table qualifiers if they all name the same table."""
    sql = re.sub(rf"""{_STRING}|["`]([a-zA-Z_]\w*)["`]""", lambda match: match[1] or match[2], sql)
    qualified = rf"{_STRING}|\b([a-zA-Z_]\w*)\.(?=[a-zA-Z_])"
    tables = {table for _, table in re.findall(qualified, sql) if table}
    is_plain = len(tables) == 1 and not re.search(r"\b(JOIN|CONFLICT)\b", sql, re.IGNORECASE)
    return re.sub(qualified, lambda match: match[1] or "", sql) if is_plain else sql


def _row(row: Row, columns: Collection[str] = (), keywords: Collection[str] = ()) -> str:
    cells = ["null" if cell is None else cell for cell in row]
    if len(columns) == len(cells):
        cells = [f"{name}={cell}" for name, cell in zip(columns, cells, strict=True)]
    text = ", ".join(cells)
    first = next((match.start() for match in _WORD.finditer(text) if match[0] in keywords), 0)
    # `_line` cuts out the middle, so start shortly before a keyword that might be lost there.
    is_hidden = len(text) > MAX_CHARS and first > MAX_CHARS // 3
    return _line(f"…{text[first - 30 :]}" if is_hidden else text)


def _line(text: str, limit: int = MAX_CHARS) -> str:
    """Shorten text to one line. Keep its end, where a statement has its conditions.

    Backticks are replaced, because they would end a code span on a page.
    """
    text = " ".join(text.replace("`", "'").split())
    return printable(text if len(text) <= limit else f"{text[: limit // 2]} … {text[-limit // 2 :]}")
