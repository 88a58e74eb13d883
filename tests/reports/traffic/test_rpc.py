"""Whole messages, and the decoders for gob and gRPC. Go's encoder and grpcio are the oracles."""

import gzip
import json
import select
import socket
import subprocess
import sys
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from random import Random
from typing import Any

import pytest
from traced import require

from splitbrain.reports.trace.external.network import Network
from splitbrain.reports.traffic.observations import Traffic
from splitbrain.reports.traffic.reassembly import Messages
from splitbrain.reports.traffic.rpc.decoder import Budget
from splitbrain.reports.traffic.rpc.gob import Gob
from splitbrain.reports.traffic.transfer import Transfer

VOTE = bytes.fromhex(
    "2fff81030101075265717565737401ff82000102010d536572766963654d6574686f64010c000103536571010600000010ff8201095261"
    "66742e566f74650103002dff83030101044172677301ff8400010301045465726d01040001034b6579010c00010556616c7565010c0000"
    "000bff84011801017801013700"
)
VOTE_REPLY = bytes.fromhex(
    "3aff8503010108526573706f6e736501ff86000103010d536572766963654d6574686f64010c00010353657101060001054572726f7201"
    "0c00000010ff860109526166742e566f74650103001fff87030101055265706c7901ff8800010101074772616e746564010200000003ff"
    "8800"
)
NET_RPC = [("n1", VOTE), ("n2", VOTE_REPLY)]
TUNNEL = [("n1", b"CONNECT /_goRPC_ HTTP/1.0\n\n"), ("n2", b"HTTP/1.0 200 Connected to Go RPC\n\n")]
SCHEMA = """
name: "kv.proto" package: "kv" syntax: "proto3"
message_type {
  name: "Entry"
  field { name: "key" number: 1 type: TYPE_STRING label: LABEL_OPTIONAL }
  field { name: "found" number: 2 type: TYPE_BOOL label: LABEL_OPTIONAL }
}
service { name: "Store" method { name: "Get" input_type: ".kv.Entry" output_type: ".kv.Entry" } }
"""

Packets = list[tuple[str, bytes]]


def traffic_of(packets: Packets, piece_bytes: int = 10**9, files: Iterable[Path] = ()) -> Traffic:
    transfers = []
    for sent, (src, data) in enumerate(packets):
        for start in range(0, len(data), piece_bytes):
            piece, dst = data[start : start + piece_bytes], "n2" if src == "n1" else "n1"
            transfers.append(Transfer(1, "n1", 7000, src, dst, len(piece), sent, len(transfers), False, piece))
    return Traffic(transfers, files=list(map(str, files)))


def rows(traffic: Traffic) -> list[Any]:
    network = Network(traffic, Messages(traffic), ())
    messages = (network.event(ref, ref.subject, 0, ()).message for ref in network.refs())
    return [(message.type, message.fields) if message.type else message.data for message in messages]


def mutated(data: bytes, random: Random) -> bytes:
    start = random.randrange(len(data))
    return data[:start] + random.randbytes(random.choice((0, 1, 1, 1, 4))) + data[start + 1 :]


@pytest.fixture(scope="module")
def go_streams() -> list[tuple[bytes, list[Any]]]:
    require("go")
    output = subprocess.check_output(["go", "run", Path(__file__).parents[2] / "helpers" / "gob_values.go"])
    lines = (line.split(" ", 1) for line in output.decode().splitlines())
    return [(bytes.fromhex(stream), json.loads(values)) for stream, values in lines]


@pytest.fixture(scope="module")
def grpc_packets() -> Packets:
    """The bytes between a grpcio client and server: a call, a compressed call, and a call of a missing method."""
    grpc = pytest.importorskip("grpc")
    packets: Packets = []

    def relay(listener: socket.socket, port: int) -> None:
        with listener.accept()[0] as near, socket.create_connection(("127.0.0.1", port)) as far, suppress(OSError):
            while True:
                for ready in select.select([near, far], [], [])[0]:
                    data = ready.recv(1 << 16)
                    if not data:
                        return
                    packets.append(("n1" if ready is near else "n2", data))
                    (far if ready is near else near).sendall(data)

    with ThreadPoolExecutor() as threads, socket.create_server(("127.0.0.1", 0)) as listener:
        methods = {"Get": grpc.unary_unary_rpc_method_handler(lambda request, context: b"\x10\x01")}
        server = grpc.server(threads, [grpc.method_handlers_generic_handler("kv.Store", methods)])
        threads.submit(relay, listener, server.add_insecure_port("127.0.0.1:0"))
        server.start()
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        with grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
            channel.unary_unary("/kv.Store/Get")(b"\x0a\x01x")
            channel.unary_unary("/kv.Store/Get")(b"\x0a\x64" + b"y" * 100, compression=grpc.Compression.Gzip)
            with pytest.raises(grpc.RpcError):
                channel.unary_unary("/kv.Store/Missing")(b"\x08\x05")
        server.stop(None).wait()
    return packets


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.parametrize("piece_bytes", [1, 7, 10**6])
def test_gob_agrees_with_gos_encoder(go_streams: list[tuple[bytes, list[Any]]], piece_bytes: int) -> None:
    for stream, values in go_streams:
        parser = Gob(Budget())
        pieces = (stream[start : start + piece_bytes] for start in range(0, len(stream), piece_bytes))
        assert [value for piece in pieces for _, value in parser.feed(piece)] == values


@pytest.mark.slow
def test_mutated_gob_is_decoded_or_shown_as_bytes(go_streams: list[tuple[bytes, list[Any]]], share: float) -> None:
    random = Random(1)
    for _ in range(int(10_000 * share)):
        stream = random.choice((VOTE, VOTE_REPLY, random.choice(go_streams)[0]))
        assert len(rows(traffic_of([("n1", mutated(stream, random))]))) == 1


@pytest.mark.parametrize("piece_bytes", [1, 20, 1000])
@pytest.mark.parametrize("opening", [[], TUNNEL])
def test_net_rpc_has_one_row_per_message_with_zero_values(opening: Packets, piece_bytes: int) -> None:
    assert rows(traffic_of(opening + NET_RPC, piece_bytes)) == [
        ("Raft.Vote#3", {"Term": 12, "Key": "x", "Value": "7"}),
        ("Raft.Vote#3 reply", {"Granted": False}),
    ]


def test_a_body_that_only_wraps_a_gob_struct_shows_its_fields() -> None:
    struct = bytes.fromhex("15 ff81 03 01 010141 01ff82 00 01 01 01014e 0104 00 00 00  05 ff82 010e 00")  # A{N: 7}
    as_bytes = bytes([len(struct) + 3, 0x0A, 0, len(struct)]) + struct
    header = VOTE[: VOTE.index(b"\x2d\xff\x83")]  # It ends where the type of the arguments is defined.
    assert rows(traffic_of([("n1", header + as_bytes)])) == [("Raft.Vote#3", {"N": 7})]


def test_malformed_data_falls_back_to_bytes_and_keeps_earlier_messages() -> None:
    assert rows(traffic_of([*NET_RPC, ("n1", b"\x02\x90\x01")])) == [*rows(traffic_of(NET_RPC)), "02 90 01"]


def test_gob_limits_values_depth_and_size() -> None:
    slice_of_itself = bytes.fromhex("0d ff81 02 0102ff8200 01ff82 00 00")
    assert list(Gob(Budget()).feed(slice_of_itself + b"\x05\xff\x82\x00\x01\x00")) == [("", [[]])]
    too_deep = slice_of_itself + b"\x68\xff\x82\x00" + b"\x01" * 100 + b"\x00"
    for budget, data in ((Budget(10), VOTE), (Budget(), too_deep), (Budget(), b"\xfc\x7f\xff\xff\xff")):
        with pytest.raises(ValueError, match=r"too (many|large)"):
            list(Gob(budget).feed(data))


def test_values_are_searched_in_fields_but_not_in_terms() -> None:
    traffic = traffic_of(NET_RPC)
    assert Messages(traffic).searchable()[traffic.transfers[0]] == b"Key=x Value=7"


def test_fragments_of_unknown_protocols_are_joined() -> None:
    packets = [("n1", b'{"Term":1}\n{"Term":22}\n'), ("n2", bytes(range(200, 209)))]
    assert rows(traffic_of(packets, 4)) == [r'{"Term":1}\n', r'{"Term":22}\n', "c8 c9 ca cb cc cd ce cf d0"]


@pytest.mark.slow
@pytest.mark.parametrize("piece_bytes", [3, 10**6])
@pytest.mark.parametrize("program", ["kv_pb2.py", "plain", "compressed"])
def test_grpc_uses_embedded_descriptors_and_hides_control_frames(
    grpc_packets: Packets, program: str, piece_bytes: int, tmp_path: Path
) -> None:
    from google.protobuf import descriptor_pb2, text_format

    descriptor = text_format.Parse(SCHEMA, descriptor_pb2.FileDescriptorProto()).SerializeToString()
    contents = {
        "kv_pb2.py": f"pool.AddSerializedFile({descriptor!r})".encode(),
        "plain": b"\x7fELF" + descriptor + b"padding",
        "compressed": b"\x7fELF\x1f\x8b\x08\0\0\0\0\0\x02\xff" + gzip.compress(descriptor)[10:] + b"padding",
    }
    (tmp_path / program).write_bytes(contents[program])
    found = rows(traffic_of(grpc_packets, piece_bytes, [tmp_path / program]))
    assert found[:4] == [
        ("Get#1", {"key": "x", "found": False}),
        ("Get#1 reply", {"found": True, "key": ""}),
        ("Get#3", {"key": "y" * 100, "found": False}),
        ("Get#3 reply", {"found": True, "key": ""}),
    ]
    assert dict(found)["Missing#5"] == {"1": 5}
    assert dict(found)["Missing#5 reply"]["status"] == 12


@pytest.mark.slow
def test_mutated_grpc_is_decoded_or_shown_as_bytes(grpc_packets: Packets, share: float) -> None:
    random = Random(1)
    for _ in range(int(3_000 * share)):
        assert rows(
            traffic_of([(src, mutated(data, random) if random.random() < 0.2 else data) for src, data in grpc_packets])
        )


def test_grpc_without_its_libraries_stays_bytes(monkeypatch: pytest.MonkeyPatch) -> None:
    module = "splitbrain.reports.traffic.rpc.grpc"
    monkeypatch.delitem(sys.modules, module, raising=False)
    monkeypatch.setitem(sys.modules, "hpack", None)
    # An earlier test may have resolved the lazy import, so import the module again.
    monkeypatch.setitem(
        vars(import_module("splitbrain.reports.traffic.rpc.streams")), "Grpc", lambda *_, **__: import_module(module)
    )
    traffic = traffic_of([("n1", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")])
    assert Messages(traffic).needs_grpc_extra
    assert rows(traffic)[0].startswith("PRI")
