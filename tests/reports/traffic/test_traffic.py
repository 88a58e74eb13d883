"""Payloads as text, and the trail of a value."""

import codecs
import struct
from random import Random

import pytest
from samples.handmade import MS, build

from splitbrain.reports.traffic.observations import FileCall, Traffic
from splitbrain.reports.traffic.payloads import as_integers, format_payload
from splitbrain.reports.traffic.reassembly import Messages
from splitbrain.reports.traffic.transfer import Transfer
from splitbrain.reports.traffic.value_flow import ValueTracker


def sent(src: str, dst: str, time: int, data: bytes, takes: int = 0) -> Transfer:
    return Transfer(1, src, 7000, src, dst, len(data), time * MS, (time + takes) * MS, takes > 0, data)


def wrote(server: str, time: int, data: bytes, path: str = "log") -> FileCall:
    return FileCall(server, time * MS, "write", path, start=0, size=len(data), data=data)


def trail(traffic: Traffic, value: int | str = 157, kills: tuple[int, ...] = ()) -> tuple[str, ...]:
    """The lines on a value that c0 writes at n1 at 10 ms, up to 100 ms. `kills` are those of n1."""
    (write,) = build([(0, "write", value, None, "ok", 10, 20)]).operations
    killed = {"n1": [each * MS for each in kills], "n2": [], "n3": []}
    traffic = traffic._replace(transfers=[sent("c0", "n1", 10, b"put 157"), *traffic.transfers])
    found = ValueTracker(traffic, killed, 100 * MS).follow(write, "c0")
    return () if found is None else found[0].lines


@pytest.mark.parametrize(
    ("data", "text"),
    [
        (b"*1\r\n$4\r\nPING\r\n", r"*1\r\n$4\r\nPING\r\n"),
        (b"\x08\x03\x00hello\xff", "08 03 00 “hello” ff"),
        (b"a" * 20 + b"b" * 100 + b"c" * 10, f"{'a' * 20} … {'c' * 10}"),
    ],
)
def test_a_payload_is_text_or_hex(data: bytes, text: str) -> None:
    assert format_payload(data, 30) == text


@pytest.mark.parametrize(
    ("data", "text"),
    [
        (b"\x07\0\0\0\xff\xff\xff\xff" + bytes(28), "int32le 7 -1 0×7"),
        (b"\0\0\0\x07\0\0\x01\0", "int32be 7 256"),
        (b"\x08\x03\0hello", ""),
        (b"PING 123", ""),
    ],
)
def test_a_struct_of_small_numbers_is_shown_as_integers(data: bytes, text: str) -> None:
    assert as_integers(data, 100) == text


def test_a_long_payload_shows_the_place_of_the_value() -> None:
    for place in range(200):
        assert "157" in format_payload(b"." * place + b"157" + b"." * (200 - place), 60, place)
        assert str(place) in as_integers(struct.pack("<200i", *range(200)), 150, 4 * place).split()


def test_short_text_round_trips_and_has_no_terminal_escapes() -> None:
    random = Random(1)
    for _ in range(200):
        data = b"plain text, and more of it `" + random.randbytes(3)
        assert format_payload(data, 100).isprintable()
        assert codecs.decode(format_payload(data, 100), "unicode_escape").encode("latin-1") == data


def test_a_trail_says_where_the_value_went_and_where_it_did_not() -> None:
    transfers = [
        sent("n1", "n2", 11, b"157", takes=500),
        sent("n1", "n3", 11, b"1570"),
    ]
    calls = [wrote("n1", 12, (157).to_bytes(4, "little")), FileCall("n1", 60 * MS, "sync", "log")]
    assert trail(Traffic(transfers, file_calls=calls), kills=(50,)) == (
        "n1: received from c0 at 10.0 ms (`put 157`); written to log at 12.0 ms (`9d 00 00 00`); "
        "no sync before the kill at 50.0 ms",
        "n2: sent by n1 at 11.0 ms, delayed until 511.0 ms; not found in its file writes",
        "n3: not found in its messages; not found in its file writes",
    )


def test_a_trail_follows_a_file_that_is_renamed() -> None:
    rename, sync = FileCall("n1", 13 * MS, "rename", "new", "db"), FileCall("n1", 14 * MS, "sync", "db", takes=MS)
    lines = trail(Traffic([], file_calls=[wrote("n1", 12, b"157", "new"), rename, sync]))
    assert lines[0].endswith("; sync at 14.0 ms")


def test_a_value_that_arrives_in_two_pieces_is_found() -> None:
    pieces = [sent("n1", "n2", 11, b"put 15", takes=20), sent("n1", "n2", 11, b"7;", takes=30)]
    assert "n2: received from n1 at 41.0 ms (`put 157;`)" in trail(Traffic(pieces))


def test_a_server_that_never_had_the_value_does_not_hand_it_on() -> None:
    transfers = [sent("n1", "n2", 11, b"set 157"), sent("n3", "n2", 10, b"load:157"), sent("n2", "n3", 10, b"load:157")]
    assert trail(Traffic(transfers))[1:] == (
        "n2: received from n1 at 11.0 ms (`set 157`)",
        "n3: not found in its messages",
    )


def test_a_trail_does_not_deny_what_it_cannot_read() -> None:
    lines = trail(Traffic([sent("n1", "n2", 11, b"encrypted")], file_calls=[wrote("n1", 12, b"157")]))
    assert "its messages" not in " ".join(lines)
    assert "may encode the value in another way" in lines[-1]


def test_bytes_that_had_another_meaning_before_the_write_are_not_followed() -> None:
    later = sent("n1", "n2", 11, b"term 157")
    assert trail(Traffic([later]))
    assert not trail(Traffic([sent("n1", "n2", 5, b"term 157"), later]))
    assert trail(Traffic([sent("n1", "n2", 5, b"$157"), later]))
    assert not trail(Traffic([sent("n1", "n2", 11, b"7")]), value=7)


@pytest.mark.parametrize(("greeting", "is_found"), [("16 0301 0200 01 0001fc 0303", False), ("16 0301 0000 00", True)])
def test_ciphertext_is_not_searched_for_a_value(greeting: str, is_found: bool) -> None:
    (write,) = build([(0, "write", 17, None, "ok", 10, 20)]).operations
    request = Transfer(2, "c0", 7000, "c0", "n1", 6, 10 * MS, 10 * MS, False, b"put 17")
    noise = sent("n1", "n2", 11, b"\x17\x03\x03\x00\x04\xe817\x9c")
    traffic = Traffic([sent("n1", "n2", 1, bytes.fromhex(greeting)), request, noise])
    tracker = ValueTracker(traffic, {"n1": [], "n2": []}, 100 * MS, decoded=Messages(traffic).searchable())
    assert (noise in tracker.find_matches(write, "c0").sent) == is_found
