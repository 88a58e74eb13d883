"""Values, durations and operations in words, the same in the terminal, on the page and in evidence."""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from splitbrain.checkers.stats import displayed_error
from splitbrain.histories.operation import Operation, Value

from .implied_values import READS, WRITERS

SHOWN: Final = 4
"""How many of the last elements are shown of a long list that a transaction has read."""

OK: Final = "ok"
"""The response of a successful operation that returns no value."""

NO_CONNECTION: Final = "no connection"
"""The error of an operation begins with these words if its client could not connect."""


def duration(nanoseconds: float | None) -> str:
    """A length of time with the unit that suits it: `870 ns`, `12.3 µs`, `4.56 ms`, `1.20 s`; `–` for None."""
    if nanoseconds is None:
        return "–"
    if nanoseconds < 1_000:
        return f"{nanoseconds:.0f} ns"
    for unit, size in (("µs", 1e3), ("ms", 1e6)):
        if nanoseconds < size * 999.5:
            return f"{nanoseconds / size:.3g} {unit}"
    return f"{nanoseconds / 1e9:.2f} s"


def pluralize(number: int, what: str) -> str:
    """`1 fault`, `1,200 faults`."""
    return f"{number:,} {what}{'' if number == 1 else 's'}"


def either(answers: Sequence[str]) -> str:
    """`1, 2 or 3`."""
    *most, last = (sanitize_text(each, 40) for each in answers)
    return f"{', '.join(most)} or {last}" if most else last


def format_value(value: Value, limit: int = 60) -> str:
    """The value in JSON's notation, every digit of it; beyond `limit` characters, its beginning, end and length."""
    from json import dumps

    return sanitize_text(dumps(value, ensure_ascii=False), limit)


def sanitize_text(text: str, limit: int = 200) -> str:
    """Text from the system under test, safe to print: what is not printable is escaped, long text is shortened."""
    length = len(text)
    if length > limit:
        tail = limit // 3
        text = f"{text[: limit - tail]}…{text[-tail:]} ({length:,} characters)"
    return printable(text)


def truncate_text(text: str, limit: int) -> str:
    """The text, safe to print, and cut off with an ellipsis after `limit` characters."""
    return printable(text if len(text) <= limit else f"{text[: limit - 1].rstrip()}…")


def printable(text: str) -> str:
    """All of the text on one line, with what is not printable escaped: nothing in it can steer a terminal."""
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else c.encode("unicode_escape").decode("ascii") for c in text)


def encodable(text: str) -> str:
    """The text as a file can hold it: halves of surrogate pairs, as Python has them in names of files, are escaped."""
    return text.encode("utf-8", "backslashreplace").decode("utf-8")


def printable_json(text: str) -> str:
    """Make JSON safe to print: what is not printable becomes an escape, so that it still means the same.

    Characters beyond ASCII are escaped too, because standard output may have any encoding.
    """
    if text.isprintable() and text.isascii():
        return text
    from json import dumps

    return "".join(c if c.isprintable() and c.isascii() else dumps(c)[1:-1] for c in text)


_ASKED = {
    "read": "read {1}",
    "exists": "find {1}",
    "scan": "scan {1}",
    "delete": "delete {1}",
    "w-if-empty": "if empty write {2} to {1}",
}
"""The words for a step of a transaction, given its name, its key and its value."""


def format_key(key: Value) -> str:
    """A key as it reads in a sentence: a plain string without quotes."""
    return key if isinstance(key, str) and key.isprintable() and 0 < len(key) <= 40 else format_value(key, 40)


def request(operation: Operation, limit: int = 60) -> str:
    """What was asked, without the key: `write 7`, `compare-and-set 3 → 4`, `read`, `transfer 1 from 4 to 3`."""
    given = operation.input
    if operation.f == "txn" and (done := _steps(given)):
        return sanitize_text(", ".join(_ASKED.get(f, "{0} {2} to {1}").format(f, *rest) for f, *rest in done), limit)
    if operation.f == "transfer" and isinstance(given, tuple) and len(given) == 3:
        source, target, amount = (format_value(each, limit) for each in given)
        return f"transfer {amount} from {source} to {target}"
    if operation.f == "cas" and isinstance(given, tuple) and len(given) == 2:
        return f"compare-and-set {format_value(given[0], limit)} → {format_value(given[1], limit)}"
    if operation.f == "put-if" and isinstance(given, tuple) and len(given) == 2:
        return f"put {format_value(given[1], limit)} if the tag is {format_value(given[0], limit)}"
    if operation.f == "delete-if":
        return f"delete if the tag is {format_value(given, limit)}"
    return (
        operation.f if given is None and operation.f not in WRITERS else f"{operation.f} {format_value(given, limit)}"
    )


def keyed_request(operation: Operation, limit: int = 60) -> str:
    """The request with its key: `write x = 7`, `read x`, `append "a" on x`."""
    if operation.key is None:
        return request(operation, limit)
    key = format_key(operation.key)
    if operation.f in WRITERS:
        return f"{operation.f} {key} = {format_value(operation.input, limit)}"
    return f"{operation.f} {key}" if operation.input is None else f"{request(operation, limit)} on {key}"


def _steps(given: Value) -> Sequence[tuple[str, str, str]]:
    """What a transaction did, to which key, and the value; nothing if that is none."""
    steps = [each for each in given if isinstance(each, tuple)] if isinstance(given, tuple) else []
    if not isinstance(given, tuple) or len(steps) < len(given) or not all(2 <= len(each) <= 4 for each in steps):
        return ()
    verbs = {"w": "write", "r": "read", "d": "delete", "del": "delete", "range": "scan"}
    steps = [(s[0], s[1:3], s[3]) if len(s) == 4 and str(s[0]).endswith(("scan", "range")) else s for s in steps]
    named = ((str(f).removeprefix(":"), rest) for f, *rest in steps)  # keywords of EDN may keep their colon in JSON
    parts = ((verbs.get(f, f), key, rest[0] if rest else None) for f, (key, *rest) in named)
    return [(f, _range(key) if f == "scan" else _key(key), _elements(value)) for f, key, value in parts]


def _key(key: Value) -> str:
    """The key of a step. A number becomes `k1`, because `append 2 to 1` does not say which is the key."""
    return f"k{key}" if type(key) is int else format_key(key)


def _range(bounds: Value) -> str:
    """The bounds and the predicate of a scan: `2..4`, `all`, `all where value = 3`."""
    low, high, where = (*bounds, None, None, None)[:3] if isinstance(bounds, tuple) else (None, None, bounds)
    span = "all" if low is high is None else "..".join("" if each is None else format_key(each) for each in (low, high))
    return f"{span} where {where}" if where else span


def _elements(value: Value) -> str:
    """A value; of a long list the first element and the last ones, which tell the most: `[1, …, 7, 8, 9, 10]`."""
    if isinstance(value, tuple) and len(value) > SHOWN + 2:
        return f"[{format_value(value[0])}, …, {format_value(value[-SHOWN:])[1:]}"
    return format_value(value)


def noun(operation: Operation, limit: int = 60) -> str:
    """The request as a noun: `write of 7`, `compare-and-set of 3 → 4`, `read`."""
    what, _, given = request(operation, limit).partition(" ")
    return f"{what} of {given}" if given else what


def format_response(operation: Operation, limit: int = 60, *, has_result: bool = False) -> str:
    """The response as displayed: a value, `ok`, `failed`, `mismatch` or `no response`.

    `has_result` says that this kind of operation returns a value, so that no output means null.
    """
    if operation.outcome == "info" or is_timed_out(operation):
        return "no response"
    if operation.outcome == "fail":
        return NO_CONNECTION if (operation.error or "").startswith(NO_CONNECTION) else "failed"
    if operation.f == "txn" and _steps(operation.output):
        found = (f"{key} = {value}" for f, key, value in _steps(operation.output) if f in ("read", "scan"))
        return sanitize_text(", ".join(found) or OK, limit)
    if operation.f == "cas" and isinstance(operation.output, bool):
        return OK if operation.output else "mismatch"
    if operation.f in ("create", "put-if", "delete-if") and isinstance(operation.output, bool):
        return OK if operation.output else "condition not met"
    if operation.output is None and not has_result and operation.f not in (*READS, "dequeue", "pop", "peek"):
        return OK
    return format_value(operation.output, limit)


def is_timed_out(operation: Operation) -> bool:
    """Whether the client gave up waiting. A read is then recorded as `fail`, although no server has refused it."""
    if operation.outcome == "ok" or (operation.outcome == "fail" and operation.f not in READS):
        return False
    return bool(re.match(r"(?i)(\w*timeout\w*: )?(\w+ )?timed out|\w*timeout\w*$|no answer", operation.error or ""))


def error_of(operation: Operation, limit: int = 200) -> str:
    """The error of an operation, safe to print; "" if it has none. The time for which a client waited is rounded."""
    return sanitize_text(displayed_error(operation.error or ""), limit)


def variant(bug: str | None, options: Iterable[tuple[str, str]]) -> str:
    """The planted bug and the options of a tested system: `bug stale-reads, w=1`."""
    return ", ".join((*((f"bug {bug}",) if bug else ()), *map("=".join, options)))


def label(operation: Operation, limit: int = 28) -> str:
    """The operation as one short label: `write 7`, `read → 4`, `cas 3 → 4`."""
    given = operation.input
    if operation.f == "cas" and isinstance(given, tuple) and len(given) == 2:
        return f"cas {format_value(given[0], limit)} → {format_value(given[1], limit)}"
    if operation.f in READS and operation.outcome == "ok":
        return f"{operation.f} → {format_value(operation.output, limit)}"
    return request(operation, limit)
