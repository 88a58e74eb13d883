"""Formats values, durations and operations consistently for all outputs."""

import re
from collections.abc import Iterable, Sequence
from typing import Final
lazy from json import dumps

from splitbrain.histories.operation import Operation, Value

from .implied_values import READS, WRITERS

TAIL_ELEMENTS: Final = 4
"""The number of trailing elements shown when a transaction read a long list."""

OK: Final = "ok"
"""The response of a successful operation that returns no value."""

NO_CONNECTION: Final = "no connection"
"""The error of an operation begins with these words if its client could not connect."""


def duration(nanoseconds: float | None) -> str:
    """Format a duration in a suitable unit: `870 ns`, `12.3 µs`, `4.56 ms` or `1.20 s`. None becomes `–`."""
    if nanoseconds is None:
        return "–"
    if nanoseconds < 1_000:
        return f"{nanoseconds:.0f} ns"
    for unit, size in (("µs", 1e3), ("ms", 1e6)):
        if nanoseconds < size * 999.5:  # Anything larger would round to `1e+03`.
            return f"{nanoseconds / size:.3g} {unit}"
    return f"{nanoseconds / 1e9:.2f} s"


def pluralize(number: int, singular: str) -> str:
    """Format a count with its noun: `1 fault`, `1,200 faults`."""
    return f"{number:,} {singular}{'' if number == 1 else 's'}"


def either(alternatives: Sequence[str]) -> str:
    """Join alternatives, as in `1, 2 or 3`."""
    *most, last = (sanitize_text(text, 40) for text in alternatives)
    return f"{', '.join(most)} or {last}" if most else last


def format_value(value: Value, limit: int = 60) -> str:
    """Format a value as JSON, without rounding. Beyond `limit` characters, show its start, end and length."""
    return sanitize_text(str(value) if type(value) is int else dumps(value, ensure_ascii=False), limit)


def sanitize_text(text: str, limit: int = 200) -> str:
    """Make text from the system under test safe to print: escape unprintable characters, and shorten long text."""
    length = len(text)
    if length > limit:
        tail = limit // 3
        text = f"{text[: limit - tail]}…{text[-tail:]} ({length:,} characters)"
    return printable(text)


def truncate_text(text: str, limit: int) -> str:
    """Truncate the text to `limit` characters with an ellipsis, then escape unprintable characters."""
    return printable(text if len(text) <= limit else f"{text[: limit - 1].rstrip()}…")


def printable(text: str) -> str:
    """Escape unprintable characters, so that the text stays on one line and cannot control a terminal."""
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else c.encode("unicode_escape").decode("ascii") for c in text)


def encodable(text: str) -> str:
    """Escape lone surrogates, which UTF-8 cannot encode. Python uses them for undecodable bytes in file names."""
    return text.encode("utf-8", "backslashreplace").decode("utf-8")


def printable_json(text: str) -> str:
    """Make JSON safe to print, without changing its meaning, by escaping unprintable characters.

    Non-ASCII characters are escaped too, because standard output may have any encoding.
    """
    if text.isprintable() and text.isascii():
        return text
    return "".join(c if c.isprintable() and c.isascii() else dumps(c)[1:-1] for c in text)


_STEP_VERBS = {"w": "write", "r": "read", "d": "delete", "del": "delete", "range": "scan"}
_STEP_FORMATS = {
    "read": "read {1}",
    "exists": "find {1}",
    "scan": "scan {1}",
    "delete": "delete {1}",
    "w-if-empty": "if empty write {2} to {1}",
}
"""Format strings for transaction steps. The arguments are the step's verb, key and value."""


def format_key(key: Value) -> str:
    """Format a key for a sentence. A short, printable string has no quotes."""
    return key if isinstance(key, str) and key.isprintable() and 0 < len(key) <= 40 else format_value(key, 40)


def request(operation: Operation, limit: int = 60) -> str:
    """Format the request without its key: `write 7`, `cas 3 → 4`, `read`, `transfer 1 from 4 to 3`."""
    value = operation.input
    if operation.f == "txn" and (steps := _steps(value)):
        return sanitize_text(
            ", ".join(_STEP_FORMATS.get(f, "{0} {2} to {1}").format(f, *rest) for f, *rest in steps), limit
        )
    if operation.f == "transfer" and isinstance(value, tuple) and len(value) == 3:
        source, target, amount = (format_value(part, limit) for part in value)
        return f"transfer {amount} from {source} to {target}"
    if operation.f == "cas" and isinstance(value, tuple) and len(value) == 2:
        return f"cas {format_value(value[0], limit)} → {format_value(value[1], limit)}"
    if operation.f == "put-if" and isinstance(value, tuple) and len(value) == 2:
        return f"put {format_value(value[1], limit)} if the tag is {format_value(value[0], limit)}"
    if operation.f == "delete-if":
        return f"delete if the tag is {format_value(value, limit)}"
    return (
        operation.f if value is None and operation.f not in WRITERS else f"{operation.f} {format_value(value, limit)}"
    )


def keyed_request(operation: Operation, limit: int = 60) -> str:
    """Format the request with its key: `write x = 7`, `read x`, `append "a" on x`."""
    if operation.key is None:
        return request(operation, limit)
    key = format_key(operation.key)
    if operation.f in WRITERS:
        return f"{operation.f} {key} = {format_value(operation.input, limit)}"
    return f"{operation.f} {key}" if operation.input is None else f"{request(operation, limit)} on {key}"


def _steps(txn: Value) -> Sequence[tuple[str, str, str]]:
    """Return the formatted `(verb, key, value)` of each step. The result is empty if `txn` is not a transaction."""
    if not isinstance(txn, tuple):
        return ()
    steps = [step for step in txn if isinstance(step, tuple) and 2 <= len(step) <= 4]
    return [_step(step) for step in steps] if len(steps) == len(txn) else ()


def _step(step: tuple[Value, ...]) -> tuple[str, str, str]:
    """Format `(f, key)`, `(f, key, value)` or the scan `(f, low, high, rows)`."""
    function, key, *rest = step
    if len(step) == 4 and str(function).endswith(("scan", "range")):
        key = (key, rest.pop(0))
    name = str(function).removeprefix(":")  # EDN keywords may keep their colon in JSON.
    verb = _STEP_VERBS.get(name, name)
    key_text = _range(key) if verb == "scan" else _key(key)
    return verb, key_text, _elements(rest[0] if rest else None)


def _key(key: Value) -> str:
    """Format a step's key. A number becomes `k1`, because `append 2 to 1` does not say which is the key."""
    return f"k{key}" if type(key) is int else format_key(key)


def _range(bounds: Value) -> str:
    """Format the bounds and the predicate of a scan: `2..4`, `all`, `all where value = 3`."""
    # `bounds` is `(low, high, predicate)`, a prefix of that, or only a predicate.
    low, high, where = (*bounds, None, None, None)[:3] if isinstance(bounds, tuple) else (None, None, bounds)
    span = "all" if low is high is None else "..".join("" if end is None else format_key(end) for end in (low, high))
    return f"{span} where {where}" if where else span


def _elements(value: Value) -> str:
    """Format a value. A long list keeps its first element and its last ones: `[1, …, 7, 8, 9, 10]`."""
    if isinstance(value, tuple) and len(value) > TAIL_ELEMENTS + 2:
        return f"[{format_value(value[0])}, …, {format_value(value[-TAIL_ELEMENTS:])[1:]}"
    return format_value(value)


def noun(operation: Operation, limit: int = 60) -> str:
    """Format the request as a noun phrase: `write of 7`, `cas 3 → 4`, `read`."""
    text = request(operation, limit)
    return text if operation.f == "cas" else text.replace(" ", " of ", 1)


def format_response(operation: Operation, limit: int = 60, *, has_result: bool = False) -> str:
    """Format the response, for example as a value, `ok`, `failed`, `mismatch` or `no response`.

    Pass `has_result` if this type of operation returns a value, so that a missing output is shown as null.
    """
    if operation.outcome == "info" or is_timed_out(operation):
        return "no response"
    if operation.outcome == "fail":
        return NO_CONNECTION if (operation.error or "").startswith(NO_CONNECTION) else "failed"
    if operation.f == "txn" and _steps(operation.output):
        reads = (f"{key} = {value}" for f, key, value in _steps(operation.output) if f in ("read", "scan"))
        return sanitize_text(", ".join(reads) or OK, limit)
    if operation.f == "cas" and isinstance(operation.output, bool):
        return OK if operation.output else "mismatch"
    if operation.f in ("create", "put-if", "delete-if") and isinstance(operation.output, bool):
        return OK if operation.output else "condition not met"
    if operation.output is None and not has_result and operation.f not in (*READS, "dequeue", "pop", "peek"):
        return OK
    return format_value(operation.output, limit)


def is_timed_out(operation: Operation) -> bool:
    """Return whether the client timed out. A read is then recorded as `fail`, although no server rejected it."""
    if operation.outcome == "ok" or (operation.outcome == "fail" and operation.f not in READS):
        return False
    # Matches `timed out`, `TimeoutError: read timed out`, `ReadTimeout`, `no answer` and our own timeout.
    pattern = r"(?i)(\w*timeout\w*: )?(\w+ )?timed out|\w*timeout\w*$|no answer|no response within"
    return bool(re.match(pattern, operation.error or ""))


def error_of(operation: Operation, limit: int = 200) -> str:
    """Return the operation's error, safe to print, or "" if it has none."""
    return sanitize_text(operation.error or "", limit)


def variant(bug: str | None, options: Iterable[tuple[str, str]]) -> str:
    """Format a system's planted bug and options, as in `bug stale-reads, w=1`."""
    parts = [f"bug {bug}"] if bug else []
    parts += (f"{name}={value}" for name, value in options)
    return ", ".join(parts)


def label(operation: Operation, limit: int = 28) -> str:
    """Return a short label for the operation: `write 7`, `read → 4`, `cas 3 → 4`."""
    if operation.f in READS and operation.outcome == "ok":
        return f"{operation.f} → {format_value(operation.output, limit)}"
    return request(operation, limit)
