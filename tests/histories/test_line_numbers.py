"""Every reader records line numbers. Each operation has a unique value, so a text search is an independent oracle."""

import json
import random
import re
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path

import pytest
from general_reading import general_reader_only

from splitbrain import load
from splitbrain.histories import general_reader
from splitbrain.histories.line_numbers import line_of

FIRST_VALUE = 7_000_000


def events(count: int) -> Iterator[tuple[str, int, int]]:
    """Yield (type, operation, time). Operations overlap in pairs, and complete in reverse order."""
    for first in range(0, count, 2):
        order = ("invoke", first), ("invoke", first + 1), ("ok", first + 1), ("ok", first)
        yield from ((kind, number, 10 * first + time) for time, (kind, number) in enumerate(order, 1))


def intervals(count: int) -> Iterator[tuple[int, int, int, int]]:
    """Yield (client, value, start, end) in the order of the completions, which is not that of the calls."""
    starts = {number: time for kind, number, time in events(count) if kind == "invoke"}
    yield from ((n % 2, FIRST_VALUE + n, starts[n], time) for kind, n, time in events(count) if kind == "ok")


def own(count: int) -> Iterator[str]:
    yield '{"format":"splitbrain","version":1}'
    for kind, number, time in events(count):
        value = {"f": "write", "input": FIRST_VALUE + number} if kind == "invoke" else {"output": FIRST_VALUE + number}
        yield json.dumps({"type": kind, "operation": number, "process": number % 2, "time": time} | value)
        if time % 100 == 1:
            yield json.dumps({"type": "nemesis", "what": "heal", "time": time})


def paired(count: int) -> Iterator[str]:
    for client, value, start, end in intervals(count):
        yield json.dumps({"client": client, "op": "write", "in": value, "call": start, "return": end})


def json_events(count: int, time_field: str = "t") -> Iterator[str]:
    for kind, n, time in events(count):
        yield json.dumps({"process": n % 2, "type": kind, "f": "write", "value": FIRST_VALUE + n, time_field: time})
        if time % 100 == 1:
            yield json.dumps({"process": "nemesis", "type": "info", "f": "start", time_field: time})


def elle(count: int) -> Iterator[str]:
    return json_events(count, "time")


def edn(count: int) -> Iterator[str]:
    for kind, n, time in events(count):
        yield f"{{:process {n % 2}, :type :{kind}, :f :write, :value {FIRST_VALUE + n}, :time {time}}}"
        if time % 100 == 1:
            yield "; a comment with {:braces 1}"


def custom_json(count: int) -> Iterator[str]:
    for client, value, start, end in intervals(count):
        yield json.dumps({"worker": client, "operation": "write", "value": value, "start": start, "end": end})


def csv(count: int) -> Iterator[str]:
    yield "worker,operation,value,start,end"
    yield from (f"{client},write,{value},{start},{end}" for client, value, start, end in intervals(count))


def elle_list(count: int) -> list[str]:
    return ["[", *",\n".join(elle(count)).splitlines(), "]"]


def elle_in_wrapper(count: int) -> list[str]:
    return ["{", '"history":', *elle_list(count), "}"]


def paired_with_footer(count: int) -> list[str]:
    return [*paired(count), "PASS"]


NOTATIONS = [own, paired, json_events, elle, edn, custom_json, csv, elle_list, elle_in_wrapper, paired_with_footer]


def with_blank_lines(lines: list[str]) -> str:
    blanks = random.Random(1).choices(["", "", "\n", "\n\n"], k=len(lines))
    return "\n\n" + "".join(f"{line}\n{blank}" for line, blank in zip(lines, blanks, strict=True))


LAYOUTS = {
    "plain": lambda lines: "\n".join(lines) + "\n",
    "no last line break": "\n".join,
    "blank lines": with_blank_lines,
    "BOM, CRLF and blank lines": lambda lines: "\ufeff" + with_blank_lines(lines).replace("\n", "\r\n"),
}


def assert_lines_match_a_text_search(text: str, count: int, path: Path) -> None:
    found: dict[int, list[int]] = {}
    for number, line in enumerate(text.split("\n"), 1):
        if value := re.search(r"\b7\d{6}\b", line):
            found.setdefault(int(value[0]), []).append(number)
    path.write_bytes(text.encode())
    history = load(path)
    recorded = {op.input: [line_of(history, op.index, completion=end) for end in (False, True)] for op in history}
    assert len(recorded) == count
    assert recorded == {value: [lines[0], lines[-1]] for value, lines in found.items()}


@pytest.mark.parametrize("reader", [nullcontext, general_reader_only], ids=["default", "general"])
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("notation", NOTATIONS)
def test_short_files(notation, layout, reader, tmp_path):
    with reader():
        assert_lines_match_a_text_search(LAYOUTS[layout]([*notation(30)]), 30, tmp_path / "history")


@pytest.mark.slow
@pytest.mark.parametrize("notation", NOTATIONS)
def test_files_that_are_read_in_chunks_or_by_a_sample(notation, tmp_path):
    text = LAYOUTS["BOM, CRLF and blank lines"]([*notation(20_000)])
    assert len(text) > general_reader.MIN_SAMPLED_BYTES
    assert_lines_match_a_text_search(text, 20_000, tmp_path / "history")


@pytest.mark.parametrize("notation", [own, json_events, elle, edn])
def test_a_missing_completion_has_no_line(notation, tmp_path):
    lines = [*notation(2)][:-1]
    (tmp_path / "history").write_text("\n".join(lines) + "\n")
    history = load(tmp_path / "history")
    assert [line_of(history, index, completion=True) for index in (0, 1)] == [None, len(lines)]
