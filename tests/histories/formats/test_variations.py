"""The same history in another container, encoding, format or naming gets the same verdict with the same evidence."""

import csv
import gzip
import io
import json
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain import check
from splitbrain.checkers.models import cas_register
from splitbrain.histories.store import load

Row = dict[str, Any]

HISTORIES = 30


def random_rows(number: int) -> list[Row]:
    """Operations of three clients on a register, each on one of two keys, as a system with stale reads answers."""
    random = Random(number)
    rows: list[Row] = []
    row: Row
    held: dict[str, list[int]] = {"x": [100], "y": [200]}
    time = 0
    for key, [first] in held.items():
        rows.append(
            {"client": 0, "op": "write", "key": key, "in": first, "out": None, "call": time, "return": time + 5}
        )
        time += 10
    for value in range(1, 12):
        key, client = random.choice("xy"), random.randrange(3)
        row = {
            "client": client,
            "op": random.choice(("read", "write", "cas")),
            "key": key,
            "in": None,
            "out": None,
        }
        if row["op"] == "read":
            row["out"] = held[key][-1] if random.random() < 0.9 else random.choice(held[key])
        elif row["op"] == "write":
            row["in"] = value
            held[key].append(value)
        else:
            row |= {"in": [held[key][-1], value], "out": True}
            held[key].append(value)
        rows.append(row | {"call": time, "return": time + random.randrange(3, 9)})
        time += 10
    return rows


def renamed(names: dict[str, str]) -> Callable[[list[Row]], bytes]:
    return lambda rows: lines([{names.get(name, name): value for name, value in row.items()} for row in rows])


def lines(rows: list[Row]) -> bytes:
    return "".join(json.dumps(row) + "\n" for row in rows).encode()


def table(delimiter: str) -> Callable[[list[Row]], bytes]:
    def written(rows: list[Row]) -> bytes:
        text = io.StringIO()
        writer = csv.DictWriter(text, sorted(rows[0]), delimiter=delimiter)
        writer.writeheader()
        writer.writerows(rows)
        return text.getvalue().encode()

    return written


def by_pandas(rows: list[Row]) -> bytes:
    pandas = pytest.importorskip("pandas")
    return bytes(pandas.DataFrame(rows).to_csv().encode())


def events(rows: list[Row]) -> list[Row]:
    found: list[Row] = []
    for row in rows:
        event = {"process": row["client"], "f": row["op"], "key": row["key"]}
        answer = row["out"] if row["op"] == "read" else row["in"]
        found.append(event | {"type": "invoke", "value": row["in"], "t": row["call"]})
        found.append(event | {"type": "ok", "value": answer, "t": row["return"]})
    return found


def as_go_prints(rows: list[Row]) -> bytes:
    return lines(
        [
            {
                "ClientId": row["client"],
                "Input": {"Op": row["op"], "Key": row["key"], "Value": row["in"]},
                "Call": row["call"],
                "Output": {"Value": row["out"]},
                "Return": row["return"],
            }
            for row in rows
        ]
    )


def as_edn(rows: list[Row]) -> bytes:
    def written(value: object) -> str:
        return "nil" if value is None else json.dumps(value).replace(",", "")

    return "".join(
        f"{{:process {row['process']}, :type :{row['type']}, :f :{row['f']}, :key {written(row['key'])}, "
        f":value {written(row['value'])}, :time {row['t']}}}\n"
        for row in events(rows)
    ).encode()


def with_time_for_t(rows: list[Row]) -> bytes:
    return lines([{("time" if name == "t" else name): value for name, value in row.items()} for row in events(rows)])


def with_synonyms(rows: list[Row]) -> bytes:
    names = {"process": "worker", "type": "event", "f": "action", "value": "val", "t": "timestamp"}
    words = {"invoke": "call", "ok": "return"}
    return lines(
        [{names.get(n, n): words.get(v, v) if n == "type" else v for n, v in row.items()} for row in events(rows)]
    )


VARIATIONS: dict[str, Callable[[list[Row]], bytes]] = {
    "an array": lambda rows: json.dumps(rows).encode(),
    "a printed array": lambda rows: json.dumps(rows, indent=2).encode(),
    "printed objects": lambda rows: "\n".join(json.dumps(row, indent=2) for row in rows).encode(),
    "an object around the array": lambda rows: json.dumps({"seed": 1, "history": rows}, indent=1).encode(),
    "CSV": table(","),
    "TSV": table("\t"),
    "CSV with semicolons": table(";"),
    "CSV by pandas": by_pandas,
    "gzip": lambda rows: gzip.compress(lines(rows)),
    "a byte-order mark": lambda rows: b"\xef\xbb\xbf" + lines(rows),
    "UTF-16": lambda rows: lines(rows).decode().encode("utf-16"),
    "Windows' ends of lines": lambda rows: lines(rows).replace(b"\n", b"\r\n"),
    "lines in another order": lambda rows: lines(rows[::-1]),
    "other names": renamed({"client": "worker_id", "op": "action", "in": "arg", "out": "result", "return": "end"}),
    "long names": renamed({"in": "input", "out": "output", "call": "start_ns", "return": "end_ns"}),
    "Go's JSON": as_go_prints,
    "events": lambda rows: lines(events(rows)),
    "events in an array": lambda rows: json.dumps(events(rows)).encode(),
    "events of each client by themselves": lambda rows: lines(
        sorted(events(rows), key=lambda row: str(row["process"]))
    ),
    "events in Jepsen's words": with_time_for_t,
    "events in other words": with_synonyms,
    "EDN": as_edn,
}


def check_file(path: Path, data: bytes) -> object:
    path.write_bytes(data)
    verdict = check(load(path), cas_register())
    return verdict.validity, verdict.reason, [each.operations for each in verdict.evidence]


@pytest.mark.slow
@pytest.mark.parametrize("variation", VARIATIONS)
def test_format_variations_keep_the_verdict_and_counterexample(tmp_path: Path, variation: str) -> None:
    verdicts = set()
    for number in range(HISTORIES):
        rows = random_rows(number)
        plain = check_file(tmp_path / "plain", lines(rows))
        assert check_file(tmp_path / "varied", VARIATIONS[variation](rows)) == plain, number
        verdicts.add(str(plain)[:40])
    assert len(verdicts) > 1
