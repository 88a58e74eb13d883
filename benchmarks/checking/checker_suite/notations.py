"""Writes the operations of the format `paired` as other recorders would."""

import csv
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime
from io import StringIO
from typing import Any, Final

import msgspec

type Record = dict[str, Any]
type Layout = Callable[[Iterable[Record]], Iterable[Record]]
type Syntax = Callable[[Iterable[Record]], bytes]

EPOCH_SECONDS: Final = 1_767_225_600


def seconds(operations: Iterable[Record]) -> Iterator[Record]:
    """The format of the manual."""
    return (op | {"call": op["call"] / 1e9, "return": op["return"] / 1e9} for op in operations)


def with_status(operations: Iterable[Record]) -> Iterator[Record]:
    return (op | {"status": "ok"} for op in operations)


def own_names(operations: Iterable[Record]) -> Iterator[Record]:
    for op in operations:
        request = {"worker": op["client"], "action": op["op"], "key": op["key"], "arg": op["in"]}
        yield request | {"result": op["out"], "start_ns": op["call"], "end_ns": op["return"], "status": "ok"}


def nested(operations: Iterable[Record]) -> Iterator[Record]:
    """Porcupine's field names, with Go's empty strings."""
    for op in operations:
        argument, response = ("" if op[name] is None else op[name] for name in ("in", "out"))
        request = {"ClientId": op["client"], "Input": {"Op": op["op"], "Key": op["key"], "Value": argument}}
        yield request | {"Call": op["call"], "Output": {"Value": response}, "Return": op["return"]}


def with_ids(operations: Iterable[Record]) -> Iterator[Record]:
    """Named clients, and a request id that no model needs."""
    for number, op in enumerate(operations):
        yield {"request_id": f"r-{number:07x}"} | op | {"client": f"worker-{op['client']}"}


def dates(operations: Iterable[Record]) -> Iterator[Record]:
    return (op | {"call": _date(op["call"]), "return": _date(op["return"])} for op in operations)


def events(operations: Iterable[Record]) -> list[Record]:
    found = []
    for op in operations:
        shared = {"client": op["client"], "op": op["op"], "key": op["key"]}
        found.append({"event": "invoke", **shared, "value": op["in"], "time": op["call"]})
        found.append({"event": "ok", **shared, "value": op["out"], "time": op["return"]})
    return sorted(found, key=lambda event: event["time"])


def json_lines(records: Iterable[Record]) -> bytes:
    return msgspec.json.Encoder().encode_lines(records)


def json_array(records: Iterable[Record]) -> bytes:
    return b"[\n%s\n]\n" % b",\n".join(map(msgspec.json.encode, records))


def edn_lines(records: Iterable[Record]) -> bytes:
    return "".join(f"{_edn(record)}\n" for record in records).encode()


def table(records: Iterable[Record]) -> bytes:
    rows, text = [*records], StringIO()
    writer = csv.DictWriter(text, [*{name: None for row in rows for name in row}])
    writer.writeheader()
    writer.writerows(rows)
    return text.getvalue().encode()


def _edn(value: object) -> str:
    """Strings that look like names become keywords."""
    if type(value) is int:
        return str(value)
    if isinstance(value, str) and value.isidentifier():
        return f":{value}"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_edn(name)} {_edn(item)}" for name, item in value.items()) + "}"
    if isinstance(value, list | tuple):
        return f"[{' '.join(map(_edn, value))}]"
    return "nil" if value is None else msgspec.json.encode(value).decode()


def _date(nanoseconds: int) -> str:
    whole, fraction = divmod(nanoseconds, 10**9)
    return f"{datetime.fromtimestamp(EPOCH_SECONDS + whole, UTC).isoformat()[:19]}.{fraction:09}Z"
