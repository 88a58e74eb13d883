"""A few bytes must not make a decoder produce much data, and long inputs must not take quadratic time."""

import gzip
import struct

import pytest

from splitbrain.reports.traffic.kinds import KindReader
from splitbrain.reports.traffic.protocols import http, mysql_values, postgres_values
from splitbrain.reports.traffic.protocols.conversation import Conversation
from splitbrain.reports.traffic.protocols.cursor import Cursor
from splitbrain.reports.traffic.protocols.statements import statement
from splitbrain.reports.traffic.rpc.decoder import Budget
from splitbrain.reports.traffic.rpc.gob import Gob

DATA, HEADERS = 0, 1


def sized(data):
    """Prefix the data with its length, as gob encodes chunks and strings."""
    return b"\xfd" + len(data).to_bytes(3) + data


def frame(kind, payload):
    end_headers, stream = 4, 1
    return len(payload).to_bytes(3) + bytes((kind, end_headers)) + stream.to_bytes(4) + payload


def grpc_replies(data, path="/KV/Put"):
    from splitbrain.reports.traffic.rpc.grpc import Grpc
    from splitbrain.reports.traffic.rpc.protobuf import Schemas

    budget = Budget(10_000)
    return list(Grpc(Schemas([], budget), budget, {1: path}, is_response=True).feed(data))


def awaiting(request):
    conversation = Conversation()
    conversation.feed(request, from_client=True)
    return conversation


@pytest.fixture
def header_encoder():
    pytest.importorskip("google.protobuf")
    return pytest.importorskip("hpack").Encoder()


def test_gob_limits_nested_map_keys():
    map_with_itself_as_key = sized(bytes.fromhex("ff81040102ff820001ff8201040000"))

    def decode(levels):
        return list(
            Gob(Budget()).feed(map_with_itself_as_key + sized(b"\xff\x82\0" + b"\1" * levels + bytes(levels + 1)))
        )

    assert decode(1) == [("", {"{}": 0})]
    with pytest.raises(ValueError, match="too large"):
        decode(24)


def test_gob_counts_the_field_names_of_each_value():
    parser = Gob(Budget(10_000))
    definition = sized(b"\xff\x81\x03\x02\x01\x01" + sized(b"F" * 10_000) + b"\x01\x04\0\0\0")
    value = sized(b"\xff\x82\0")
    assert list(parser.feed(definition + value)) == [("", {"F" * 10_000: 0})]
    with pytest.raises(ValueError, match="too many"):
        list(parser.feed(value * 100))


def test_grpc_accepts_binary_metadata(header_encoder):
    block = header_encoder.encode([("grpc-status", "14"), ("leader-bin", b"\0\x08\x96\x01")])
    assert grpc_replies(frame(HEADERS, block)) == [("Put#1 reply", {"status": 14, "error": ""})]


def test_grpc_counts_repeated_headers_and_method_names(header_encoder):
    blocks = [header_encoder.encode([("grpc-status", "14"), ("grpc-message", "e" * 3_000)]) for _ in range(300)]
    with pytest.raises(ValueError, match="too many"):
        grpc_replies(b"".join(frame(HEADERS, block) for block in blocks))
    with pytest.raises(ValueError, match="too many"):
        grpc_replies(frame(DATA, bytes(5) * 300), path="/KV/" + "m" * 3_000)


def test_http_limits_a_compressed_body():
    body = gzip.compress(b"a\n" * 500_000)
    head = b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n" % len(body)
    (reply,) = awaiting(b"GET / HTTP/1.0\r\n\r\n").feed(head + body, from_client=False)
    assert reply.rows == (("a",),) * (http.MAX_EXPANSION * len(body) // 2)


def test_http_decodes_a_long_body_only_once_it_is_complete():
    conversation = awaiting(b"GET / HTTP/1.0\r\n\r\n")
    head = b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n"
    (partial,) = conversation.feed(head + b"a" * 99_999, from_client=False)
    (whole,) = conversation.feed(b"a", from_client=False)
    assert [len(reply.rows[0][0]) for reply in (partial, whole)] == [http.MAX_PARTIAL_BYTES, 100_000]


@pytest.mark.parametrize(("start", "is_opaque"), [(b"+", True), (b"$200000\r\n", False)])
def test_redis_limits_lines_but_not_bulk_strings(start, is_opaque):
    conversation = awaiting(b"*1\r\n$4\r\nINFO\r\n")
    conversation.feed(start + b"a" * 100_000, from_client=False)
    assert conversation.is_opaque == is_opaque


@pytest.mark.parametrize(("weight", "scale", "text"), [(1, 2, "70000.00"), (32_767, 0, "7E+131068"), (0, 65_535, "7")])
def test_postgres_does_not_spell_out_many_zeros(weight, scale, text):
    assert postgres_values.binary(struct.pack("!HhHHH", 1, weight, 0, scale, 7), 1700) == text


@pytest.mark.slow
def test_long_bitmaps_spaces_and_words_are_decoded():
    """With a quadratic algorithm, each of these would take minutes or hours."""
    assert mysql_values.nulls(Cursor(bytes(500_000) + b"\1"), 4_000_001) == {4_000_000: None}
    assert not statement(" " * 1_000_000 + "SELECT 2").is_handshake
    command = b"*2\r\n$3\r\nDEL\r\n$1000000\r\n" + b"k" * 1_000_000 + b"\r\n"
    assert [message.writes for message in KindReader(6379).read(command, from_client=True)] == [True]
