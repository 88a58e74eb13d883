"""JSON Lines are read in chunks, with the same result on any number of threads. The Python reader is the oracle."""

import json
from collections.abc import Iterator
from functools import cache, partial
from pathlib import Path

import pytest
from general_reading import general_reader_only
from thread_counts import repeat_until_interrupted, result_for_any_thread_count

from splitbrain.errors import HistoryError
from splitbrain.histories import files, general_reader
from splitbrain.histories.formats.rows import plain
from splitbrain.support.threads import reader_threads

CHUNK_BYTES = 1 << 16
FORMATS = ("splitbrain", "paired", "events", "elle")
HEADER = b'{"format":"splitbrain","version":1}\n'
CHANGES = {
    "truncated": lambda line: line[:30] + b"\n",
    "split": lambda line: line.replace(b",", b",\n", 1),
    "split string": lambda line: line.replace(b'": "', b'": "\n', 1),
    "joined": lambda line: line[:-1],
    "missing": lambda line: b"",
    "repeated": lambda line: line * 2,
    "in a list": lambda line: b"[" + line[:-1] + b"]\n",
    "not UTF-8": lambda line: line.replace(b'": "', b'": "\xff', 1),
    "zeros": lambda line: bytes(len(line)),
    "CRLF": lambda line: line[:-1] + b"\r\n",
    "blank chunk": lambda line: (b" " * 63 + b"\n") * (CHUNK_BYTES // 30) + line,
    "longer than a chunk": lambda line: line.replace(b",", b"," + b" " * 2 * CHUNK_BYTES, 1),
    "new field": lambda line: b'{"trace": 7, ' + line[1:],
}


def records(format: str, operations: int) -> Iterator[dict[str, object]]:
    """Yield writes. The outcome of a late one is unknown, so that a warning has a line number from a late chunk."""
    for number in range(operations):
        value = (number, f"a longer text {number % 97}", f"t{number}")[number % 3]
        process, time, key = number % 5, 10 * number, f"k{number % 7}"
        outcome = "info" if number == operations - 10 else "ok"
        if format == "paired":
            end = time + 35 if outcome == "ok" else None
            yield {"client": process, "op": "write", "key": key, "in": value, "call": time, "return": end}
        elif format == "splitbrain":
            event = {"operation": number, "process": process, "time": time}
            yield {"type": "invoke", **event, "f": "write", "key": key, "input": value}
            yield {"type": "ok", **event}
        else:
            clock = "t" if format == "events" else "time"
            for offset, kind in enumerate(("invoke", outcome)):
                yield {"process": process, "type": kind, "f": "write", "key": key, "value": value, clock: time + offset}


@cache
def lines_of(format: str, operations: int, width: int = 0) -> tuple[bytes, ...]:
    return tuple(json.dumps(record).encode().ljust(width - 1) + b"\n" for record in records(format, operations))


def changed_at_border(format: str, change: str) -> Iterator[bytes]:
    """Yield three files, in which the line before, on or after the first chunk's border is changed."""
    width = 2048
    for index in range(CHUNK_BYTES // width - 1, CHUNK_BYTES // width + 2):
        lines = [*lines_of(format, 80, width)]
        lines[index] = CHANGES[change](lines[index])
        yield b"".join(lines)


def read(format: str, data: bytes) -> str:
    try:
        history = general_reader.read("h", HEADER + data if format == "splitbrain" else data, format, {})
    except HistoryError as error:
        return str(error)
    return repr((history.operations, history.nemesis, history.warnings, history.coarse))


def read_in_python(format: str, data: bytes) -> str:
    with general_reader_only():
        return read(format, data)


def native_columns(format: str, data: bytes) -> object:
    return plain.read("ours" if format == "splitbrain" else format, data)


def scan(data: bytes, max_records: int = -1) -> object:
    """Scan a custom format. With a record limit, the scanner does not use chunks."""
    return plain._reader.scan_records(data, "", {"call": 1}, max_records, False, reader_threads(len(data)))


@pytest.mark.slow
@pytest.mark.parametrize("format", FORMATS)
def test_long_files(format: str) -> None:
    data = b"".join(lines_of(format, 5000, 1000)).rstrip()
    assert result_for_any_thread_count(partial(native_columns, format, data))
    assert result_for_any_thread_count(partial(scan, data)) == scan(data, len(data))
    assert read(format, data) == read_in_python(format, data)


@pytest.mark.slow
@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("format", FORMATS)
def test_changed_lines_at_a_chunk_border(format: str, change: str) -> None:
    for data in changed_at_border(format, change):
        result_for_any_thread_count(partial(native_columns, format, data))
        assert result_for_any_thread_count(partial(read, format, data)) == read_in_python(format, data)


@pytest.mark.parametrize("change", CHANGES)
def test_custom_formats_with_changed_lines_at_a_chunk_border(change: str) -> None:
    for data in changed_at_border("paired", change):
        scanned = result_for_any_thread_count(partial(scan, data))
        # A newline in a string is found when the string is decoded, or earlier if it ends a chunk.
        assert scanned == scan(data, len(data)) or (change == "split string" and scanned is None)


def test_dotted_and_nested_fields_of_different_chunks_are_not_merged() -> None:
    first_chunk = b'{"a": {"b": 1}}'.ljust(CHUNK_BYTES) + b"\n"
    assert scan(first_chunk + b'{"a": {"b": 2}}')
    assert scan(first_chunk + b'{"a.b": 2}') is None


@pytest.mark.slow
def test_reading_survives_an_interrupt() -> None:
    read_file = partial(native_columns, "paired", b"".join(lines_of("paired", 5000, 1000)))
    with pytest.raises(KeyboardInterrupt):
        repeat_until_interrupted(read_file)
    assert result_for_any_thread_count(read_file)


@pytest.mark.slow
@pytest.mark.long
def test_third_party_files(real_data: Path) -> None:
    with_chunks = 0
    for path in real_data.rglob("*.json*"):
        data = files.read(path)
        results = [result_for_any_thread_count(partial(native_columns, format, data)) for format in FORMATS]
        assert result_for_any_thread_count(partial(scan, data)) == scan(data, len(data)), path
        with_chunks += any(results) and len(data) > 2 * CHUNK_BYTES
    assert with_chunks


@pytest.mark.parametrize("size", [1, 4097, 4 << 20, (8 << 20) + 5])
def test_a_file_is_read_whole_on_any_number_of_threads(size: int, tmp_path: Path) -> None:
    content = (b"".join(lines_of("paired", 101)) * (size // 5_000 + 1))[:size]
    (path := tmp_path / "history.jsonl").write_bytes(content)
    is_whole = result_for_any_thread_count(lambda: files.read(path)) == content
    assert is_whole


@pytest.mark.parametrize("growth", [-100, 100])
def test_a_file_may_change_its_size_before_it_is_read(growth: int, tmp_path: Path, monkeypatch) -> None:
    content = b"".join(lines_of("paired", 101))
    (path := tmp_path / "history.jsonl").write_bytes(content[:5_000])

    def change_file(_size: int) -> int:
        path.write_bytes(content[: 5_000 + growth])
        return 2

    monkeypatch.setattr(files, "reader_threads", change_file)
    assert files.read(path) == content[: 5_000 + growth]
