"""Values and times read well, and nothing from the system under test can do harm by being printed."""

import json

import pytest

from splitbrain.histories.operation import Operation, Outcome, Value
from splitbrain.reports.formatting.text import (
    duration,
    format_key,
    format_response,
    format_value,
    label,
    noun,
    printable_json,
    request,
    sanitize_text,
)
from splitbrain.reports.formatting.times import TimeFormat


def test_a_transfer_shows_source_and_destination() -> None:
    assert request(operation("transfer", (4, 3, 1))) == "transfer 1 from 4 to 3"


def operation(f: str, given: Value, output: Value = None, outcome: Outcome = "ok") -> Operation:
    return Operation(index=0, process=0, f=f, input=given, output=output, outcome=outcome, call=0, invoked=0)


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (None, "null"),
        (True, "true"),
        (7, "7"),
        (2**63 + 1, "9223372036854775809"),
        ("a", '"a"'),
        ('say "hi"', '"say \\"hi\\""'),
        ((1, "b", None), '[1, "b", null]'),
        ("é→", '"é→"'),
    ],
)
def test_values_are_shown_as_json_with_every_digit(value: Value, text: str) -> None:
    assert format_value(value) == text


@pytest.mark.parametrize("hostile", ["\x1b[2J", "a\u202eb", "\u2028", "\x9b31m", "\ud800", "\x00"])
def test_unprintable_characters_are_escaped(hostile: str) -> None:
    for text in (format_value(hostile), sanitize_text(hostile), format_key(hostile)):
        assert text.isprintable()
        assert text.encode()


def test_long_values_keep_their_beginning_end_and_length() -> None:
    text = format_value("a" * 500 + "z" * 500, 30)
    assert text.startswith('"aaa')
    assert 'zzz"' in text
    assert text.endswith("(1,002 characters)")
    assert len(text) < 60


@pytest.mark.parametrize(
    ("nanoseconds", "text"),
    [
        (None, "–"),
        (0, "0 ns"),
        (870, "870 ns"),
        (12_345, "12.3 µs"),
        (999_900, "1 ms"),
        (4_560_000, "4.56 ms"),
        (1_204_000_000, "1.20 s"),
    ],
)
def test_duration_formatting(nanoseconds: int | None, text: str) -> None:
    assert duration(nanoseconds) == text


def test_times_are_relative_to_the_origin() -> None:
    clock = TimeFormat(origin=1_000_000_000)
    assert clock.at(2_204_000_000) == "1.204 s"
    assert clock.between(1_500_000_000, 3_000_000_000) == "0.500–2.000 s"
    assert clock.between(1_500_000_000, None) == "from 0.500 s on"
    assert clock.between(None, None) == "never began"


def test_json_can_be_printed_in_any_encoding() -> None:
    text = '{"key":"K\u00f6ln \U0001f600\u202e"}'
    assert json.loads(printable_json(text).encode("ascii")) == json.loads(text)


def test_operation_formatting() -> None:
    swap = operation("cas", (3, 4), True)
    assert (request(swap), noun(swap), label(swap)) == (
        "cas 3 → 4",
        "cas 3 → 4",
        "cas 3 → 4",
    )
    assert format_response(swap) == "ok"
    assert format_response(operation("cas", (3, 4), False)) == "mismatch"
    assert format_response(operation("cas", (3, 4), 5)) == "5"
    assert label(operation("read", None, 4)) == "read → 4"
    assert label(operation("read", None, outcome="info")) == "read"
    assert {format_response(operation(f, None)) for f in ("read", "dequeue", "pop")} == {"null"}
    assert format_response(operation("write", 7)) == "ok"
    assert format_response(operation("write", 7, outcome="fail")) == "failed"
    assert format_response(operation("write", 7, outcome="info")) == "no response"
    assert noun(operation("append", "b c")) == 'append of "b c"'


def test_a_transaction_shows_which_number_is_a_key_and_which_elements_are_left_out() -> None:
    asked = (("append", 1, 2), ("r", 0, None), ("r", "x", None))
    found = (("append", 1, 2), ("r", 0, (1, 2, 3, 4, 5)), ("r", "x", tuple(range(1, 11))))
    operation = Operation(process=0, f="txn", input=asked, output=found, outcome="ok", call=0, return_=1)
    assert request(operation) == "append 2 to k1, read k0, read x"
    assert format_response(operation) == "k0 = [1, 2, 3, 4, 5], x = [1, …, 7, 8, 9, 10]"
