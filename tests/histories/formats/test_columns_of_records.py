"""Files of home-made recorders, each right and with a stale read at its end."""

import json
from collections.abc import Callable, Iterable
from math import inf
from typing import Any, Final, NamedTuple

import pytest
from cli_runner import Command

from splitbrain.bench.exit_codes import BAD_INPUT


class Done(NamedTuple):
    """One operation: `value` is what was written or read."""

    client: int
    f: str
    value: int
    start: int
    end: float

    @property
    def writes(self) -> bool:
        return self.f == "write"


def lines(record: Callable[[Done], object]) -> Callable[[list[Done]], str]:
    """A recorder that writes a line of JSON for each operation."""
    return lambda done: "\n".join(json.dumps(record(each)) for each in done)


def texts(form: str, header: str = "") -> Callable[[list[Done]], str]:
    """A recorder that writes a line of this form for each operation."""
    return lambda done: header + "\n".join(form.format(each, upper=each.f.upper()) for each in done)


def times(each: Done, start: str = "start", end: str = "end") -> dict[str, Any]:
    return {"client": each.client, start: each.start, end: each.end}


def redis(each: Done) -> object:
    command = ["SET", "x", str(each.value)] if each.writes else ["GET", "x"]
    return times(each) | {"cmd": command, "reply": "OK" if each.writes else str(each.value)}


def command(each: Done) -> object:
    text = f"SET x {each.value}" if each.writes else "GET x"
    return times(each) | {"command": text, "reply": "OK" if each.writes else str(each.value)}


def call(each: Done) -> object:
    given, found = (each.value, None) if each.writes else ("", each.value)
    return times(each) | {"op": f"{each.f}({given})", "actual": found}


def streams(done: list[Done]) -> str:
    rows = []
    for number, each in enumerate(done):
        held = {"value": each.value}
        start, end = ({"Write": held}, "WriteSuccess") if each.writes else ("Read", {"ReadSuccess": held})
        rows += [
            {"client_id": each.client, "op_id": number, "event": event} for event in ({"Start": start}, {"Finish": end})
        ]
    return "\n".join(map(json.dumps, rows))


def interval(each: Done) -> object:
    return {"client": each.client, "op": each.f, "value": each.value, "interval": [each.start, each.end]}


def crashed(done: list[Done]) -> str:
    """A last write never returns, as Python has it in JSON."""
    return lines(lambda each: times(each) | {"op": each.f, "value": each.value})([*done, Done(9, "write", 3, 5, inf)])


def container(each: Done) -> object:
    held = json.dumps(times(each) | {"op": each.f, "value": each.value})
    return {"log": f"{held}\n", "stream": "stdout", "time": f"2024-05-01T12:00:{each.end:02}Z"}


def pair(each: Done) -> object:
    invocation = {"process": each.client, "f": each.f, "value": each.value if each.writes else None, "time": each.start}
    return {"invocation": invocation, "completion": {"type": "ok", "value": each.value, "time": each.end}}


def offsets(each: Done) -> object:
    return {"op": each.f, "value": each.value, "start": f"{each.start / 10}ms", "end": f"{each.end / 10}ms"}


def answered(done: list[Done]) -> str:
    """What it returned stands in `ret`, and is no time."""
    rows = []
    for each in done:
        given, found = (each.value, None) if each.writes else (None, each.value)
        rows.append({"event": "OpStart", "thread": each.client, "op": each.f, "arg": given, "ms": each.start})
        rows.append({"event": "OpEnd", "thread": each.client, "op": each.f, "ret": found, "ms": each.end})
    return "\n".join(map(json.dumps, rows))


def whole(done: list[Done]) -> str:
    """The type says how an operation ended."""
    failed = Done(0, "write", 3, 26, 27)
    rows = [
        {"type": "fail" if each is failed else "ok", "f": each.f, "value": each.value} | times(each)
        for each in (*done, failed)
    ]
    return "\n".join(map(json.dumps, rows))


def lists(done: list[Done]) -> str:
    """One for each client."""
    clients: list[list[object]] = [[], []]
    for each in done:
        clients[each.client].append({"op": each.f, "value": each.value, "start": each.start, "end": each.end})
    return json.dumps(clients)


def ticks(each: Done) -> object:
    return {"op": each.f, "value": each.value, "inv_idx": each.start, "res_idx": each.end}


def avro(each: Done) -> object:
    return {"op": each.f, "value": {"int": each.value}, "start": {"long": each.start}, "end": {"long": each.end}}


def hrtime(each: Done) -> object:
    return {"op": each.f, "value": each.value, "start": [7, each.start], "end": [7, each.end]}


RECORDERS: Final[dict[str, Callable[[list[Done]], str]]] = {
    "commands of Redis": lines(redis),
    "commands in a text": lines(command),
    "calls in a text": lines(call),
    "streams": streams,
    "intervals": lines(interval),
    "crashed": crashed,
    "containers": lines(container),
    "pairs": lines(pair),
    "offsets": lines(offsets),
    "answers of events": answered,
    "types of whole operations": whole,
    "lists": lists,
    "ticks": lines(ticks),
    "hrtime of Node": lines(hrtime),
    "Avro": lines(avro),
    "dataclasses of Python": texts(
        "Op(client={0.client}, kind=<Kind.{upper}: '{0.f}'>, value={0.value}, start={0.start}, end={0.end})"
    ),
    "dates of Python": texts(
        "{{'op': <Op.{upper}: 1>, 'value': {0.value}, 'start': datetime.datetime(2024, 5, 1, 12, {0.start}),"
        " 'end': datetime.datetime(2024, 5, 1, 12, {0.end}, tzinfo=datetime.timezone.utc)}}"
    ),
    "objects of Java": texts(
        "12:00 Op{{client={0.client}, type={upper}, value={0.value}, start={0.start}, end={0.end}}}"
    ),
    "as pandas prints it": texts(
        "{0.start}  {0.client}  {0.f}  {0.value}  {0.start}  {0.end}", "   client  op  value  start  end\n"
    ),
    "nested columns": texts(
        "{0.client},{0.f},{0.value},{0.start},{0.end}", "client.id,op.name,op.args.value,time.start,time.end\n"
    ),
    "a box": texts(
        "│ {0.client} │ {0.f} │ {0.value} │ {0.start} │ {0.end} │",
        "┌───┬───┬───┬───┬───┐\n│ client │ op │ value │ start │ end │\n├───┼───┼───┼───┼───┤\n",
    ),
    "thousands": texts(
        '{0.client},{0.f},{0.value},"1,000,0{0.start:02}","1,000,0{0.end:02}"', "client,op,value,start,end\n"
    ),
    "a header with a hash": texts("{0.client}\t{0.f}\t{0.value}\t{0.start}\t{0.end}", "#client\top\tval\tstart\tend\n"),
}


@pytest.mark.parametrize("name", RECORDERS)
def test_each_recorder_gets_the_correct_verdict(name: str, check_lines: Command) -> None:
    for last, code in ((2, 0), (1, 1)):
        done = [Done(0, "write", 1, 0, 5), Done(1, "read", 1, 10, 15), Done(0, "write", 2, 20, 25)]
        assert check_lines(RECORDERS[name]([*done, Done(1, "read", last, 30, 35)])).exit_code == code


@pytest.mark.parametrize(
    ("rows", "codes"),
    [
        ("0,add,1,0,1\n0,add,2,2,3\n1,read,{},4,5", {'"{1, 2}"': 0, '"{2}"': 1}),
        ("0,write,1,0,1\n..,..,..,..,..\n0,read,{},4,5", {"1": BAD_INPUT}),
        ("0,write,1,23:59:58,23:59:59\n0,read,{},00:00:01,00:00:02", {"1": BAD_INPUT, "": BAD_INPUT}),
        ("0,write,1,11:59:58 PM,11:59:59 PM\n1,read,{},12:00:01 AM,12:00:02 AM", {"1": BAD_INPUT, "": BAD_INPUT}),
        ("0,write,1,11:59:58 AM,11:59:59 AM\n1,read,{},12:00:01 PM,1:00:02 PM", {"1": 0, "": 1}),
    ],
    ids=["sets of Python", "not whole", "past midnight", "past 12 AM", "past 12 PM"],
)
def test_csv_tables_get_the_correct_verdict(rows: str, codes: dict[str, int], check_lines: Command) -> None:
    for found, code in codes.items():
        assert check_lines(f"client,op,value,start,end\n{rows.format(found)}").exit_code == code


def test_runs_in_one_file_are_checked_separately(check_lines: Command) -> None:
    """Each begins with nothing, and again at 0."""
    for found, code in ((None, 0), (1, 1)):
        rows: Iterable[Any] = [(1, "read", None, 0), (1, "write", 1, 10), (2, "read", found, 0), (2, "write", 2, 20)]
        names = "run", "op", "value", "start"
        records = (dict(zip(names, row, strict=True)) | {"end": row[-1] + 5} for row in rows)
        assert check_lines("\n".join(map(json.dumps, records))).exit_code == code


@pytest.mark.parametrize(
    ("name", "done", "failed"),
    [
        ("failure_reason", "", "connection reset"),
        ("completed", "Y", "N"),
        ("acked", "yes", "no"),
        ("remark", "", "SocketTimeoutException"),
    ],
)
def test_failure_columns_are_recognized(name: str, done: str, failed: str, check_lines: Command) -> None:
    if_not_applied = 2 if name == "remark" else 0  # A remark may describe an earlier attempt.
    for found, code in ((1, if_not_applied), (3, 1)):
        rows = f"write,1,{done},0,5\nwrite,2,{failed},10,15\nread,{found},{done},20,25"
        assert check_lines(f"op,value,{name},start,end\n{rows}").exit_code == code


def test_not_found_status_is_an_empty_read(check_lines: Command) -> None:
    for found, code in (("a,OK", 0), (",NOT_FOUND", 1)):
        rows = f"get,,NOT_FOUND,0,5\nput,a,OK,10,15\nget,{found},20,25"
        assert check_lines(f"op,value,status,start,end\n{rows}").exit_code == code


def test_old_value_column_may_hold_the_read_result(check_lines: Command) -> None:
    for found, code in ((2, 0), (1, 1)):
        text = f"op,old_value,new_value,start,end\nwrite,,1,0,5\nwrite,1,2,10,15\nread,{found},,20,25"
        result = check_lines(text)
        assert result.exit_code == code
        assert "output=old_value" in result.stdout


def test_equal_worker_ids_on_two_machines_are_different_clients(check_lines: Command) -> None:
    for holder, code in (("a", 0), ("b", 1)):
        rows = [("a", "lock"), (holder, "unlock"), ("b", "lock")]
        records = (
            {"pod": pod, "worker": 0, "op": f, "start": 9 * at, "end": 9 * at + 5} for at, (pod, f) in enumerate(rows)
        )
        assert check_lines("\n".join(map(json.dumps, records))).exit_code == code


@pytest.mark.parametrize(
    ("more", "why"),
    [
        ([{"start": 1714564800.5, "end": None}, {"start": 1714564800500000000}], "times are in different units"),
    ],
)
def test_unsupported_records_are_rejected_with_a_reason(
    more: list[dict[str, Any]], why: str, check_lines: Command
) -> None:
    records = (
        {"client": 0, "op": "write", "value": at, "start": at, "end": None} | each for at, each in enumerate(more)
    )
    result = check_lines("\n".join(map(json.dumps, records)))
    assert result.exit_code == BAD_INPUT
    assert why in result.stderr
