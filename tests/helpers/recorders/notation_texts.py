"""Texts that hold records: as files of JSON, tables and logs have them, and as languages print them."""

import csv
import io
import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Final

type Record = dict[str, Any]
type Say = Callable[[Any], str]


def lines(say: Say, records: Iterable[Record]) -> str:
    """A line for each record."""
    return "".join(f"{say(record)}\n" for record in records)


def table(separator: str, records: Sequence[Record]) -> str:
    """A table with a header; what is inside of a field has a column of its own."""
    rows = [_flat(record) for record in records]
    names = list(dict.fromkeys(name for row in rows for name in row))
    text = io.StringIO()
    writer = csv.writer(text, delimiter=separator, lineterminator="\n")
    writer.writerow(names)
    writer.writerows([_cell(row.get(name)) for name in names] for row in rows)
    return text.getvalue()


def _flat(record: Record, before: str = "") -> Record:
    flat: Record = {}
    for name, value in record.items():
        if isinstance(value, dict) and not value.keys() <= {"A", "B", "C"}:
            flat |= _flat(value, f"{before}{name}.")
        else:
            flat[before + name] = value
    return flat


def _cell(value: Any) -> str:
    if value is None:
        return ""
    return value if isinstance(value, str) else json.dumps(value)


def pairs(record: Record) -> str:
    """As loggers write `name=value`, with quotes where a value needs them."""
    cells = ((name, "null" if value is None else _cell(value)) for name, value in _flat(record).items())
    return " ".join(f"{name}={_quoted(cell)}" for name, cell in cells)


def _quoted(text: str) -> str:
    return json.dumps(text) if not text or any(each in text for each in ' "=') else text


def edn(value: Any) -> str:
    """As Clojure prints it, with keywords for names."""
    if isinstance(value, dict):
        return "{" + ", ".join(f":{name} {edn(each)}" for name, each in value.items()) + "}"
    if isinstance(value, list):
        return "[" + " ".join(map(edn, value)) + "]"
    return "nil" if value is None else json.dumps(value)


def go(value: Any) -> str:
    """As Go prints a struct with %+v."""
    if isinstance(value, dict):
        return "{" + " ".join(f"{name}:{go(each)}" for name, each in value.items()) + "}"
    if isinstance(value, list):
        return "[" + " ".join(map(go, value)) + "]"
    return "<nil>" if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def java(value: Any) -> str:
    """As Java prints a record."""
    if isinstance(value, dict):
        return "Op[" + ", ".join(f"{name}={java(each)}" for name, each in value.items()) + "]"
    if isinstance(value, list):
        return "[" + ", ".join(map(java, value)) + "]"
    return "null" if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def python(value: Any) -> str:
    """As Python prints a dataclass."""
    if isinstance(value, dict) and not value.keys() <= {"A", "B", "C"}:
        return "Operation(" + ", ".join(f"{name}={python(each)}" for name, each in value.items()) + ")"
    return repr(value)


def logged(say: Say, before: str, record: Record) -> str:
    """The record after what a logger writes before each message."""
    return before + say(record)


def _as_slog(record: Record) -> str:
    return json.dumps({"time": "2026-04-09T08:10:00.5Z", "level": "INFO", "msg": "op", **record})


def _as_tracing(record: Record) -> str:
    told = {"timestamp": "2026-04-09T08:10:00.5Z", "level": "INFO", "target": "bench::client"}
    return json.dumps(told | {"fields": {"message": "op", **record}})


def _around(records: Sequence[Record]) -> str:
    return json.dumps({"name": "nightly", "operations": records}, indent=2)


def _in_one_line(records: Sequence[Record]) -> str:
    return f"2026-04-09 08:10:00,512 WARN checker gave up on {json.dumps(records)}\n"


def _edn_vector(records: Sequence[Record]) -> str:
    return "[" + "\n ".join(map(edn, records)) + "]\n"


CONTAINERS: Final[Mapping[str, Callable[[Sequence[Record]], str]]] = {
    "JSON Lines": partial(lines, json.dumps),
    "an array": json.dumps,
    "CSV": partial(table, ","),
    "a printed array": partial(json.dumps, indent=2),
    "logfmt": partial(lines, pairs),
    "TSV": partial(table, "\t"),
    "EDN": partial(lines, edn),
    "an object around": _around,
    "JSON in a log": partial(lines, partial(logged, json.dumps, "2026-04-09 08:10:00,512 INFO bench.client - ")),
    "Python's dictionaries": partial(lines, repr),
    "Go's structs": partial(lines, go),
    "Java's records": partial(lines, java),
    "Python's dataclasses": partial(lines, python),
    "pairs in a log": partial(lines, partial(logged, pairs, "2026-04-09T08:10:00.512Z  INFO bench::client: op ")),
    "slog": partial(lines, _as_slog),
    "an EDN vector": _edn_vector,
    "tracing": partial(lines, _as_tracing),
    "dictionaries in a Python log": partial(lines, partial(logged, repr, "INFO:bench:")),
    "semicolons": partial(table, ";"),
    "one line of a log": _in_one_line,
}
"""What histories are written in, the likeliest first."""
