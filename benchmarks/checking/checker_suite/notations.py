"""Writes the operations of the format `paired` as other recorders would."""

import csv
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime
from io import StringIO
from typing import Any, Final, TypeAlias

import msgspec

Record: TypeAlias = dict[str, Any]
Layout: TypeAlias = Callable[[Iterable[Record]], Iterable[Record]]
Syntax: TypeAlias = Callable[[Iterable[Record]], bytes]

EPOCH_SECONDS: Final = 1_767_225_600


def seconds(operations: Iterable[Record]) -> Iterator[Record]:
    """The format of the manual."""
    return (each | {"call": each["call"] / 1e9, "return": each["return"] / 1e9} for each in operations)


def with_status(operations: Iterable[Record]) -> Iterator[Record]:
    return (each | {"status": "ok"} for each in operations)


def own_names(operations: Iterable[Record]) -> Iterator[Record]:
    for each in operations:
        request = {"worker": each["client"], "action": each["op"], "key": each["key"], "arg": each["in"]}
        yield request | {"result": each["out"], "start_ns": each["call"], "end_ns": each["return"], "status": "ok"}


def nested(operations: Iterable[Record]) -> Iterator[Record]:
    """Porcupine's field names, with Go's empty strings."""
    for each in operations:
        given, response = ("" if each[name] is None else each[name] for name in ("in", "out"))
        request = {"ClientId": each["client"], "Input": {"Op": each["op"], "Key": each["key"], "Value": given}}
        yield request | {"Call": each["call"], "Output": {"Value": response}, "Return": each["return"]}


def with_ids(operations: Iterable[Record]) -> Iterator[Record]:
    """Named clients, and a request id that no model needs."""
    for number, each in enumerate(operations):
        yield {"request_id": f"r-{number:07x}"} | each | {"client": f"worker-{each['client']}"}


def dates(operations: Iterable[Record]) -> Iterator[Record]:
    return (each | {"call": _date(each["call"]), "return": _date(each["return"])} for each in operations)


def events(operations: Iterable[Record]) -> list[Record]:
    found = []
    for each in operations:
        shared = {"client": each["client"], "op": each["op"], "key": each["key"]}
        found.append({"event": "invoke", **shared, "value": each["in"], "time": each["call"]})
        found.append({"event": "ok", **shared, "value": each["out"], "time": each["return"]})
    return sorted(found, key=lambda event: event["time"])


def json_lines(records: Iterable[Record]) -> bytes:
    return msgspec.json.Encoder().encode_lines(records)


def json_array(records: Iterable[Record]) -> bytes:
    return b"[\n%s\n]\n" % b",\n".join(map(msgspec.json.encode, records))


def table(records: Iterable[Record]) -> bytes:
    rows, text = [*records], StringIO()
    writer = csv.DictWriter(text, [*{name: None for row in rows for name in row}])
    writer.writeheader()
    writer.writerows(rows)
    return text.getvalue().encode()


def _date(nanoseconds: int) -> str:
    whole, fraction = divmod(nanoseconds, 10**9)
    return f"{datetime.fromtimestamp(EPOCH_SECONDS + whole, UTC).isoformat()[:19]}.{fraction:09}Z"
