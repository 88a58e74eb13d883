"""The decoders read the recorded traffic of real drivers as tshark does, and survive damage to it."""

import gzip
import json
import random
import shutil
import struct
import subprocess
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from itertools import chain
from pathlib import Path

import pytest

from splitbrain.reports.traffic.accesses import accesses_of
from splitbrain.reports.traffic.exchanges import Exchange, exchanges_of
from splitbrain.reports.traffic.formatting import reply_text, request_text
from splitbrain.reports.traffic.observations import Traffic
from splitbrain.reports.traffic.transfer import Transfer

Piece = tuple[int, bool, bytes]
"""Its connection, whether the client has sent it, and its bytes."""

FILE = Path(__file__).parents[2] / "helpers" / "driver_traffic" / "traffic.json.gz"
RECORDED: dict[str, list[Piece]] = {
    name: [(number, is_request, bytes.fromhex(data)) for number, is_request, data in pieces]
    for name, pieces in json.loads(gzip.decompress(FILE.read_bytes())).items()
}
PORTS = {"http": 80, "pgsql": 5432, "mysql": 3306, "resp": 6379}


def drivers(*protocols: str) -> list[str]:
    return [name for name in RECORDED if name.startswith(protocols)]


def decoded(pieces: Iterable[Piece]) -> list[Exchange]:
    transfers = [
        Transfer(number, "c", 1, *("cs" if is_request else "sc"), len(data), time, time, False, data)
        for time, (number, is_request, data) in enumerate(pieces)
    ]
    return exchanges_of(Traffic(transfers))


def exchanges_after_handshake(pieces: Iterable[Piece]) -> list[Exchange]:
    return [each for each in decoded(pieces) if not each.is_handshake]


def lines(pieces: Iterable[Piece]) -> list[str]:
    pairs = ((each.request, each.reply) for each in exchanges_after_handshake(pieces))
    return [f"{request and request_text(request)} => {reply and reply_text(reply)}" for request, reply in pairs]


@pytest.mark.parametrize("driver", drivers("pgsql", "mysql"))
def test_statements_have_their_parameters_rows_and_transactions(driver: str) -> None:
    _, begin, insert, commit, duplicate, *reads = exchanges_after_handshake(RECORDED[driver])
    assert insert.request.parameters == ("700012", "café", None) or "700012, 'café', NULL" in insert.request.text
    assert (insert.transaction, duplicate.transaction) == ([begin, insert, commit], [duplicate])
    assert (insert.has_succeeded, duplicate.has_succeeded) == (True, False)
    row = "id=700012, name=café, note=null, price=-12.50, day=2030-01-02"
    assert [reply_text(each.reply) for each in reads] == [row, row, "no rows"]
    assert "-5" in request_text(reads[-1].request)
    assert accesses_of(reads[0].request)[0].row == {"id": {"700012"}}


@pytest.mark.parametrize("driver", drivers("resp"))
def test_commands_have_their_replies(driver: str) -> None:
    assert lines(RECORDED[driver])[1:] == [
        "SET order café => OK",
        "GET order => café",
        "GET none => null",
        "INCR order => ERR value is not an integer or out of range",
        "MULTI => OK",
        "RPUSH jobs 1 2 => QUEUED, then 2",
        "EXEC => 2",
        "LRANGE jobs 0 -1 => 1, 2",
    ]


@pytest.mark.parametrize("driver", drivers("http"))
def test_requests_have_their_statuses_and_bodies(driver: str) -> None:
    assert lines(RECORDED[driver]) == [
        "POST /orders?a=1 id=700012 => 200 paid",
        "HEAD /plain => 200",
        "GET /chunked => 200 paid",
        "GET /gzip => 200 paid",
        "GET /none => 404 paid",
    ]


@pytest.mark.parametrize("driver", RECORDED)
def test_decoding_works_byte_by_byte(driver: str) -> None:
    single = [(*origin, bytes([byte])) for *origin, data in RECORDED[driver] for byte in data]
    assert lines(single) == lines(RECORDED[driver])


@pytest.mark.parametrize(
    ("talk", "told"),
    [
        ([b"GET /a HTTP/1.0\r\n\r\n", b"HTTP/1.0 200 OK\r\n\r\nno length"], ["GET /a => 200 no length"]),
        ([b"PUT /a HTTP/1.0\r\nAuthorization: x\r\nIf-Match: 7\r\n\r\n"], ["PUT /a if-match: 7 => None"]),
        ([b"GET /a HTTP/1.0\r\n\r\n", b"HTTP/1.0 200 OK\r\n\r\n\x1b[2J`"], [r"GET /a => 200 \x1b[2J'"]),
        ([b"GET /a HTTP/1.0\r\n\r\n", b"\0\1 no HTTP\r\n\r\n"], []),
        ([b"\x16\x03\x01" + bytes(40), b"\x16\x03\x03"], []),
        ([bytes.fromhex("0000000804d2162f"), b"S", b"\x16\x03\x01" + bytes(40)], []),
        ([b"set x 1\n", b"ok\n"], []),
        (
            [b"*2\r\n$9\r\nSUBSCRIBE\r\n$1\r\na\r\n", b"*2\r\n+subscribe\r\n+a\r\n*3\r\n+message\r\n+a\r\n+7\r\n"],
            ["SUBSCRIBE a => subscribe, a", "None => message, a, 7"],
        ),
    ],
)
def test_unusual_conversations(talk: list[bytes], told: list[str]) -> None:
    assert lines((1, turn % 2 == 0, data) for turn, data in enumerate(talk)) == told


@pytest.mark.parametrize("driver", RECORDED)
def test_corrupt_data_keeps_earlier_messages_and_does_not_raise(driver: str, share: float) -> None:
    whole, draw = decoded(RECORDED[driver]), random.Random(driver)
    for _ in range(int(300 * share)):
        pieces, place = [*RECORDED[driver]], draw.randrange(len(RECORDED[driver]))
        *origin, data = pieces[place]
        at, size = draw.randrange(len(data)), draw.choice((1, 1, 4, 50))
        new = draw.choice((b"", draw.randbytes(size), b"\xff" * size, bytes(size), data))
        pieces[place] = (*origin, data[:at] + new + data[at + size :])
        found = [(each.request, each.reply) for each in decoded(pieces)]
        assert all(
            (each.request, each.reply) in found for each in whole if each.reply and each.transaction[-1].end < place
        )
        assert all(line.isprintable() for line in lines(pieces))
        assert all(isinstance(accesses_of(request), tuple) for request, _ in found)


def capture() -> Iterator[bytes]:
    """All recordings as a pcap file of raw IP. The last byte of both addresses is the number of the driver."""
    yield struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 65535, 101)
    for driver, (name, pieces) in enumerate(RECORDED.items()):
        sent: Counter[tuple[int, bool]] = Counter()
        for number, is_request, data in pieces:
            way = 1 if is_request else -1
            hosts = b"".join(bytes([127, 0, side, driver]) for side in (1, 2)[::way])
            ports = (50_000 + number, PORTS[name.split()[0]])[::way]
            places = 1 + sent[number, is_request], 1 + sent[number, not is_request]
            ip = struct.pack("!BBHIBBH", 0x45, 0, 40 + len(data), 0, 64, 6, 0) + hosts
            packet = ip + struct.pack("!HHIIBBHI", *ports, *places, 0x50, 0x18, 65535, 0) + data
            yield struct.pack("<IIII", 0, 0, len(packet), len(packet)) + packet
            sent[number, is_request] += len(data)


FIELDS = (
    *("http.request.method", "http.request.uri", "http.response.code"),
    *("pgsql.query", "pgsql.tag", "pgsql.code", "pgsql.col.name", "pgsql.val.data"),
    *("mysql.query", "mysql.error_code", "mysql.field.name", "mysql.row.text", "mysql.exec.field.string"),
    *("resp.bulk_string.value", "resp.string", "resp.error", "resp.integer"),
)


@pytest.fixture(scope="module")
def tshark(tmp_path_factory: pytest.TempPathFactory) -> dict[str, dict[str, list[str]]]:
    """The values of each field in their order, for each driver."""
    if not shutil.which("tshark"):
        pytest.skip("needs tshark")
    (file := tmp_path_factory.mktemp("tshark") / "drivers.pcap").write_bytes(b"".join(capture()))
    command = ["tshark", "-n", "-r", file, "-T", "json", *(f"-e{name}" for name in ("ip.src", *FIELDS))]
    found: dict[str, dict[str, list[str]]] = {name: defaultdict(list) for name in RECORDED}
    for packet in json.loads(subprocess.run(command, capture_output=True, check=True).stdout):
        fields = packet["_source"]["layers"]
        driver = [*RECORDED][int(fields.pop("ip.src")[0].split(".")[-1])]
        for name, values in fields.items():
            found[driver][name] += values
    return found


def cells(exchange: Exchange) -> list[str]:
    """Its parameters and the values of its rows, without NULL."""
    rows = exchange.request.parameters, *exchange.reply.rows
    return [cell for row in rows for cell in row if cell is not None]


def errors(exchanges: Iterable[Exchange]) -> list[str]:
    return [each.reply.status.split()[1].rstrip(":") for each in exchanges if each.reply.is_error]


def deduplicated(texts: Iterable[str]) -> list[str]:
    """tshark shows a prepared statement only once, and MySQL's texts in ASCII."""
    return [*dict.fromkeys(text.encode("ascii", "ignore").decode() for text in texts)]


@pytest.mark.slow
def test_decoding_agrees_with_tshark(tshark: dict[str, dict[str, list[str]]]) -> None:
    for driver in drivers("http"):
        ours, its = decoded(RECORDED[driver]), tshark[driver]
        targets = zip(its["http.request.method"], its["http.request.uri"], strict=True)
        assert [each.request.text for each in ours] == [*map(" ".join, targets)]
        assert [each.reply.status for each in ours] == [code for code in its["http.response.code"] if code != "100"]
    for driver in drivers("pgsql"):
        ours, its = exchanges_after_handshake(RECORDED[driver]), tshark[driver]
        assert deduplicated(each.request.text for each in ours) == deduplicated(its["pgsql.query"])
        assert [each.reply.status for each in ours if each.has_succeeded] == its["pgsql.tag"]
        assert (errors(ours), [*ours[-1].reply.columns]) == (its["pgsql.code"], deduplicated(its["pgsql.col.name"]))
        values = zip(chain.from_iterable(map(cells, ours)), map(bytes.fromhex, its["pgsql.val.data"]), strict=True)
        for cell, data in values:  # tshark does not read binary decimals and dates.
            assert cell in (
                data.decode(errors="replace"),
                str(int.from_bytes(data, signed=True)),
                "-12.50",
                "2030-01-02",
            )
    for driver in drivers("mysql"):
        ours, its = exchanges_after_handshake(RECORDED[driver]), tshark[driver]
        assert deduplicated(each.request.text for each in ours) == [
            sql for sql in deduplicated(its["mysql.query"]) if sql[:3] != "SET"
        ]
        assert (errors(ours), [*ours[-1].reply.columns]) == (its["mysql.error_code"], its["mysql.field.name"][-5:])
        texts = {*deduplicated(its["mysql.row.text"] + its["mysql.exec.field.string"])} - {"NULL"}
        assert set() < texts <= {*deduplicated(cells(ours[-2]))}
    for driver in drivers("resp"):
        ours, its = exchanges_after_handshake(RECORDED[driver]), tshark[driver]
        strings = [bytes.fromhex(each).decode() for each in its["resp.bulk_string.value"]]
        words = [word for each in ours for word in (each.request.text, *cells(each))]
        assert Counter(words) == Counter(strings[strings.index("FLUSHALL") :] + 2 * its["resp.integer"][-1:])
        statuses = (each.reply.status.removesuffix(", then") for each in ours if each.has_succeeded)
        assert [*filter(None, statuses)] == its["resp.string"]
        assert [each.reply.status for each in decoded(RECORDED[driver]) if each.reply.is_error] == its["resp.error"]
