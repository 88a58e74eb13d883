"""The format `jepsen-log`: what Jepsen prints in its log and in history.txt, such as `3 :invoke :cas [1 5]`."""

import re
from contextlib import suppress
from functools import lru_cache
from typing import Any, Final

from splitbrain.errors import HistoryError

from ...history import History
from ..known_formats import history_of
from ..parsers import edn
from ..parsers.forms import record_of, text_of, value_of
from ..parsers.lines import Source, ignored_line_warnings
from ..rows.table import Table
from ..vocabulary import NEMESIS

LINE: Final = re.compile(
    r"""(?<!\S) (?: (-?[0-9]{1,18}|:nemesis)\s+ | (:?[A-Za-z][\w.-]*|"[\w.-]+")\t )
        :(invoke|ok|fail|info)\s+ :(\S+) (?:\s+(.*))? $""",
    re.VERBOSE,
)
"""Matches an operation line. A named process must be followed by a tab, so that prose does not match."""

_MALFORMED_LINE: Final = re.compile(
    r"(?:^|\s)(?:-?[0-9]+\s+:(?:invoke|ok|fail|info)\s+\S|\S+\t:(?:invoke|ok|fail|info)\t)"
)


def read(path: str, data: bytes, *, for_own_model: bool = False) -> History:
    """Parse a Jepsen log. Raises `HistoryError`."""
    source = Source(path, data)
    lines = source.text().split("\n")
    records: dict[int, dict[str, Any]] = {}
    skipped_lines: list[int] = []
    try:
        for source.number, line in enumerate(lines, 1):
            if match := LINE.search(line):
                if source.number == len(lines) and not match[5]:  # Jepsen always prints a value.
                    raise HistoryError("the value is missing")
                records[source.number] = _parse_record(*match.groups())
            elif _MALFORMED_LINE.search(line):
                raise HistoryError("an operation must have the form `process :type :f value`")
            elif line.strip():
                skipped_lines.append(source.number)
    except HistoryError as error:  # `_parse_record` gets no line number, so that it can be cached.
        raise source.error_here(error.reason) from None

    if not records:
        advice = "check the test's history.edn, unless the test ended during its setup"
        raise HistoryError(f"found no operations of the form `process :type :f value`: {advice}", path)
    source.warnings += ignored_line_warnings(skipped_lines)
    # The loop assigns `source.number`, from which `Table` takes each record's line.
    table = Table(source, (record for source.number, record in records.items()), "jepsen-log")
    return history_of(table, for_own_model=for_own_model)


@lru_cache(1 << 14)  # most lines of a log repeat another
def _parse_record(process: str, name: str | None, kind: str, f: str, text: str | None) -> dict[str, Any]:
    """Build a record. `text` is an EDN value, optionally followed by the client's error in free form."""
    client: int | str
    if name:
        client = name.strip(':"')
    elif process == ":nemesis":
        client = NEMESIS
    else:
        client = int(process)
    try:
        value, rest = edn.first("", 0, text or "")
    except HistoryError:
        if kind in ("invoke", "ok"):
            raise
        value = None  # A failure may have only an error text.
        rest = text or ""
    if error := rest.strip() or None:
        with suppress(HistoryError):
            form, rest = edn.first("", 0, error)
            error = error if rest.strip() else text_of(value_of(form))  # a keyword loses its colon
    return record_of({":process": client, ":type": kind, ":f": f, ":value": value, ":error": error})
