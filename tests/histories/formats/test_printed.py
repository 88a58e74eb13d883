"""Records as programs print them without JSON."""

from collections.abc import Callable
from dataclasses import asdict, dataclass
from datetime import datetime
from enum import Enum
from pathlib import Path
from pprint import pformat

import pytest

from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.histories.store import load

GO = "{{ClientId:{who} Input:{{Op:{f} Key:a b Value:{given}}} Call:{at} Output:{found} Return:{end}}}"
RUST = "Done {{ client: {who}, op: {rust}, result: Ok({found}), start: {at}, end: {end} }}"
JAVASCRIPT = "{{\n  client: {who},\n  op: '{f}',\n  value: {both}, start: {at}, end: {end}\n}}"
TLA = '[client |-> {who}, op |-> "{f}", value |-> <<{both}, 0>>, start |-> {at}, end |-> {end}]'

JAVA = "Done{{client={who}, op={f}, value={both}, start={at}, end={end}}}"
CSHARP = "Done {{ Client = {who}, Op = {f}, Value = {both}, Start = {at}, End = {end} }}"
RUBY = '{{:client=>{who}, :op=>:{f}, "value"=>{both}, :start=>{at}, :end=>{end}}}'
ERLANG = "#{{client => {who},op => {f},value => {both},start => {at},'end' => {end}}}"
SWIFT = 'Bench.Done(client: {who}, op: "{f}", value: Optional({both}), start: {at}, end: Optional({end}))'


@pytest.mark.parametrize(
    ("form", "before", "between"),
    [
        (GO, "2024/05/01 12:00:00 ", "\n2024/05/01 12:00:00 "),
        (GO, "[", " "),
        (RUST, "", "\n"),
        (RUST, "[", ", "),
        (JAVASCRIPT, "", "\n"),
        (TLA, "<<", ",\n"),
        (JAVA, "[", ", "),
        (CSHARP, "", "\n"),
        (RUBY, "[", ", "),
        (RUBY, "I, [2024-05-01T12:00:00] INFO -- : ", "\nI, [2024-05-01T12:00:00] INFO -- : "),
        (ERLANG, "", ".\n"),
        (SWIFT, "[", ", "),
    ],
)
def test_structs_as_they_are_printed(form: str, before: str, between: str, tmp_path: Path) -> None:
    file = tmp_path / "printed"
    for last, code in ((2, 0), (1, 1)):
        rows = []
        for at, (who, f, value) in enumerate([(0, "write", 1), (0, "write", 2), (1, "read", last)]):
            given, found = (value, "()") if f == "write" else ("", value)
            rust = f"Write({value})" if f == "write" else "Read"
            times = {"at": 9 * at, "end": 9 * at + 5}
            rows.append(form.format(who=who, f=f, given=given, found=found, both=value, rust=rust, **times))
        file.write_text(before + between.join(rows) + "\n")
        assert run(["check", str(file)]) == code


def test_a_printed_record_without_its_end(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "printed"
    file.write_text("{Client:0 Op:write Value:1 Start:0 End:5}\n{Client:0 Op:write Val")
    assert run(["check", str(file)]) == 2  # Only a write remains.
    assert "line 2, the last, is truncated and was ignored: the record is unterminated" in capsys.readouterr().out


@pytest.mark.parametrize(
    "second", ["Op(client=0, op=write, value=2, start=6,", "Op(client=0, op=write, value=2, start=6, end=8, client=1),"]
)
def test_a_damaged_record_does_not_swallow_the_next(
    second: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    first, last = (
        "[Op(client=0, op=write, value=1, start=0, end=5),",
        "Op(client=1, op=read, value=1, start=9, end=12)]",
    )
    (tmp_path / "printed").write_text("\n".join((first, second, last)))
    assert run(["check", str(tmp_path / "printed")]) == BAD_INPUT
    assert "printed:2: the record is unterminated" in capsys.readouterr().err


class Kind(Enum):
    ADD = 1
    READ = 2


@dataclass
class Done:
    worker: str
    kind: Kind
    element: int | None
    result: object
    begin: datetime
    end: datetime | None


@pytest.mark.parametrize(
    "shown",
    [
        repr,
        pformat,
        lambda done: pformat(done, width=40),
        lambda done: "history = " + repr([*map(asdict, done)]),
        lambda done: pformat([*map(asdict, done)]),
        lambda done: pformat(dict(enumerate(map(asdict, done)))),
        lambda done: "\n".join(map(repr, done)),
        lambda done: repr([{**asdict(each), "result": each.result and {*each.result}} for each in done]),
    ],
)
def test_python_reprs_are_parsed(shown: Callable[[list[Done]], str], tmp_path: Path) -> None:
    at = [datetime(2024, 5, 1, 12, 0, second, 500) for second in range(6)]
    file = tmp_path / "printed"
    for last, code in (([1], 0), ([], 1)):
        first = Done("w1", Kind.READ, None, [], at[0], at[1])
        added = [Done("w1", Kind.ADD, 1, None, at[2], at[3]), Done("w'2", Kind.ADD, 2, None, at[2], None)]
        file.write_text(shown([first, *added, Done("w1", Kind.READ, None, last, at[4], at[5])]))
        assert run(["check", str(file)]) == code


@pytest.mark.parametrize(
    ("text", "key", "value"),
    [
        ("{Client:0 Op:cas Args:[x [1 2]] Start:1 End:2}", "x", (1, 2)),
        ("{Client:0 Op:put Args:[t:17 5] Start:1 End:2}", "t:17", 5),
        ("Op(client=0, op='write', key='x', value={0: 25, 1: 10}, start=1, end=2)", "x", (("0", 25), ("1", 10))),
        ('Op { client: 0, op: Write, key: "x", value: {"a", "b"}, start: 1, end: 2 }', "x", ("a", "b")),
    ],
)
def test_lists_and_maps_inside_a_record(text: str, key: str, value: object, tmp_path: Path) -> None:
    (tmp_path / "history").write_text(f"the cluster is up\n{text}\n")
    assert [(each.key, each.input) for each in load(tmp_path / "history")] == [(key, value)]


@pytest.mark.parametrize(
    "lines",
    [
        [f"12:00 main.go:61] Op[client=0, op={rest}" for rest in ("write, value=1, start=0, end=5]", "wri", "read]")],
        ["{Client:0 Op:write Value:1 Start:0 End:5}", "{Client:0 In:{Op:write", "{Client:1 Op:read Start:9 End:12}}}"],
    ],
)
def test_a_record_that_is_cut_off_does_not_end_in_the_next_line(
    lines: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "printed").write_text("\n".join(lines))
    assert run(["check", str(tmp_path / "printed")]) == BAD_INPUT
    assert "printed:2: the record is unterminated" in capsys.readouterr().err
