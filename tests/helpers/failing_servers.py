"""Minimal servers that apply each write and then return an error, in the wire protocols of the bundled databases.

Each function serves one connection, with just enough of its protocol for the real driver to log in and write.
"""

import http.client
import json
import socketserver
import struct
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

import pika.frame
import pytest
from pika.spec import Channel, Confirm, Connection


class Peer(socketserver.StreamRequestHandler):
    server: FailingServer
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with suppress(EOFError, ConnectionError):
            self.server.protocol(self)

    def apply(self, write: object) -> Any:
        """Record a write as applied, and return the error with which to respond."""
        self.server.applied.append(write)
        return self.server.error

    def read(self, size: int) -> bytes:
        data = self.rfile.read(size)
        if len(data) < size:
            raise EOFError
        return data

    def read_line(self) -> str:
        return (self.read(1) + self.rfile.readline()).decode().strip()

    def send(self, data: bytes | str) -> None:
        self.wfile.write(data.encode() if isinstance(data, str) else data)


class FailingServer(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, protocol: Callable[[Peer], None], error: object) -> None:
        super().__init__(("127.0.0.1", 0), Peer)
        self.port = self.server_address[1]
        self.protocol = protocol
        self.error = error
        self.applied: list[object] = []


@contextmanager
def serving(protocol: Callable[[Peer], None], error: object) -> Iterator[FailingServer]:
    with FailingServer(protocol, error) as server:
        threading.Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def lines(peer: Peer) -> None:
    while True:
        peer.send(peer.apply(peer.read_line()) + "\n")


def web(peer: Peer) -> None:
    """The error is (status, body)."""
    while True:
        request = peer.read_line()
        headers = http.client.parse_headers(peer.rfile)
        if "Expect" in headers:
            peer.send("HTTP/1.1 100 Continue\r\n\r\n")
        status, body = peer.apply((request, peer.read(int(headers.get("Content-Length", 0)))))
        peer.send(f"HTTP/1.1 {status} Error\r\nContent-Length: {len(body)}\r\n\r\n{body}")


def ovsdb(peer: Peer) -> None:
    text = b""
    while True:
        text += peer.read(1)
        if text.count(b"{") == text.count(b"}"):
            request, text = json.loads(text), b""
            peer.send(json.dumps({"id": request["id"], **peer.apply(request)}))


def redis(peer: Peer) -> None:
    """It is the primary, its own sentinel, and a cluster of one shard."""
    host, port = peer.server.server_address
    replies = {
        "HELLO": {"proto": 3},
        "INFO": "role:master",
        "SENTINEL": ["ip", host, "port", port, "flags", "master"],
        "CLUSTER": [[0, 16383, [host, port, "id"]]],
        "COMMAND": [[name, -3, ["write"], 1, 1, 1, [], [], [], []] for name in ("set", "sadd", "eval")],
    }
    while True:
        count = int(peer.read_line()[1:])
        words = [peer.read(int(peer.read_line()[1:]) + 2).decode().strip() for _ in range(count)]
        if words[0] in ("SET", "SADD", "EVAL", "XADD"):
            peer.send(f"-{peer.apply(words)}\r\n")
        else:
            peer.send(_resp(replies.get(words[0], "OK")))


def _resp(value: Any) -> str:
    if isinstance(value, dict):
        return f"%{len(value)}\r\n" + "".join(_resp(key) + _resp(item) for key, item in value.items())
    if isinstance(value, list):
        return f"*{len(value)}\r\n" + "".join(map(_resp, value))
    return f":{value}\r\n" if isinstance(value, int) else f"${len(value)}\r\n{value}\r\n"


def nats(peer: Peer) -> None:
    """The error is a JetStream error code. Every key is missing."""
    peer.send('INFO {"server_id": "n1", "version": "2.11.0", "max_payload": 1000000, "headers": true}\r\n')
    while True:
        match peer.read_line().split():
            case ["PING"]:
                peer.send("PONG\r\n")
            case ["PUB" | "HPUB", subject, inbox, *_, size]:
                message = peer.read(int(size) + 2)
                status, code = (404, 10037) if ".MSG.GET." in subject else (400, peer.apply(message))
                body = json.dumps({"error": {"code": status, "err_code": code, "description": f"error {code}"}})
                peer.send(f"MSG {inbox} 1 {len(body)}\r\n{body}\r\n")


class _SqlSession:
    """Executes statements for both SQL protocols. Only a statement that commits gets the error."""

    def __init__(self, peer: Peer) -> None:
        self._peer = peer
        self._is_in_transaction = False

    def execute(self, statement: str) -> tuple[Any, list[tuple[bytes, bytes]]]:
        """Return the error or None, and the rows."""
        if statement.startswith("set statement"):
            statement = statement.partition(" for ")[2]
        verb = statement.split()[0]
        if verb in ("begin", "commit", "rollback"):
            self._is_in_transaction = verb == "begin"
        is_write = verb in ("commit", "insert", "update", "delete") or "slot_advance" in statement
        if is_write and not self._is_in_transaction:
            return self._peer.apply(statement), []
        if verb == "show":
            return None, [(b"wsrep_on", b"ON")]
        return None, [(b"0", b"10"), (b"1", b"10")] if verb == "select" else []  # The balances of two accounts.


def postgres(peer: Peer) -> None:
    """The error is an SQLSTATE."""

    def send(kind: bytes, body: bytes = b"") -> None:
        peer.send(kind + (len(body) + 4).to_bytes(4) + body)

    def receive() -> bytes:
        return peer.read(int.from_bytes(peer.read(4)) - 4)

    def execute(statement: bytes) -> None:
        error, rows = session.execute(statement.decode())
        if rows:
            integer_column = b"n\0" + struct.pack("!ihihih", 0, 0, 23, 4, -1, 0)
            send(b"T", b"\0\2" + 2 * integer_column)
        for row in rows:
            send(b"D", b"\0\2" + b"".join(len(value).to_bytes(4) + value for value in row))
        if error:
            send(b"E", f"SERROR\0C{error}\0Merror {error}\0\0".encode())
        else:
            send(b"C", b"UPDATE 1\0")
        send(b"Z", b"I")

    session = _SqlSession(peer)
    receive()
    send(b"R", bytes(4))
    for parameter in (b"client_encoding\0UTF8\0", b"in_hot_standby\0off\0", b"default_transaction_read_only\0off\0"):
        send(b"S", parameter)
    send(b"Z", b"I")
    while True:
        kind, fields = peer.read(1), receive().split(b"\0")
        if kind == b"Q":
            execute(fields[0])
        elif kind == b"P":  # The Parse message begins a statement with parameters.
            execute(fields[1])


def mariadb(peer: Peer) -> None:
    """The error is an error number."""
    ok, end_of_rows = b"\0\1\0\2\0\0\0", b"\xfe\0\0\2\0"

    def send(first_number: int, *packets: bytes) -> None:
        for number, packet in enumerate(packets, first_number):
            peer.send(len(packet).to_bytes(3, "little") + bytes([number]) + packet)

    def receive() -> bytes:
        return peer.read(int.from_bytes(peer.read(4)[:3], "little"))

    session = _SqlSession(peer)
    send(0, b"\x0a10.11.0-MariaDB\0" + bytes(13) + struct.pack("<HBHHB", 0x8200, 45, 2, 0, 21) + bytes(23))
    receive()
    send(2, ok)
    while statement := receive()[1:]:
        error, rows = session.execute(statement.decode())
        if error:
            send(1, b"\xff" + error.to_bytes(2, "little") + b"#HY000error")
        elif rows:
            column_type = 3 if rows[0][0].isdigit() else 253  # An integer, or a string.
            column = bytes(6) + struct.pack("<xHIBHBxx", 45, 10, column_type, 0, 0)
            packets = [b"".join(bytes([len(value)]) + value for value in row) for row in rows]
            send(1, b"\2", column, column, end_of_rows, *packets, end_of_rows)
        else:
            send(1, ok)


def mongodb(peer: Peer) -> None:
    """The error is a response document."""
    bson = pytest.importorskip("bson")
    hello = {"ismaster": True, "isWritablePrimary": True, "maxWireVersion": 21, "logicalSessionTimeoutMinutes": 30}
    op_reply, op_msg = 1, 2013
    while True:
        size, request_id, _, opcode = struct.unpack("<4i", peer.read(16))
        body = peer.read(size - 16)
        command = next(bson.decode_iter(body[5:])) if opcode == op_msg else {"hello": 1}
        is_single_write = command.keys() & {"update", "delete", "findAndModify"} and "autocommit" not in command
        commits = is_single_write or "commitTransaction" in command
        document = bson.encode(peer.apply(command) if commits else {"ok": 1, "n": 1, **hello})
        opcode, flags = (op_msg, bytes(5)) if opcode == op_msg else (op_reply, struct.pack("<iqii", 0, 0, 0, 1))
        peer.send(struct.pack("<4i", 16 + len(flags + document), 0, request_id, opcode) + flags + document)


def zookeeper(peer: Peer) -> None:
    """The error is an error number. Reads find no znode."""
    create, set_data, no_node = 1, 5, -101

    def send(packet: bytes) -> None:
        peer.send(len(packet).to_bytes(4) + packet)

    def receive() -> bytes:
        return peer.read(int.from_bytes(peer.read(4)))

    receive()
    send(struct.pack("!iiqi16s?", 0, 600_000, 1, 16, b"", False))
    while True:
        request = receive()
        request_id, kind = struct.unpack_from("!ii", request)
        send(struct.pack("!iqi", request_id, 1, peer.apply(request) if kind in (create, set_data) else no_node))


def rabbitmq(peer: Peer) -> None:
    """The error is an AMQP method."""
    replies = {
        Connection.StartOk: Connection.Tune(),
        Connection.Open: Connection.OpenOk(),
        Channel.Open: Channel.OpenOk(),
        Confirm.Select: Confirm.SelectOk(),
    }
    peer.read(8)
    properties = {"capabilities": {"publisher_confirms": True, "basic.nack": True}}
    peer.send(pika.frame.Method(0, Connection.Start(server_properties=properties)).marshal())
    while True:
        header = peer.read(7)
        _, frame = pika.frame.decode_frame(header + peer.read(int.from_bytes(header[3:]) + 1))
        if isinstance(frame, pika.frame.Body):
            peer.send(pika.frame.Method(frame.channel_number, peer.apply(frame.fragment)).marshal())
        elif isinstance(frame, pika.frame.Method) and type(frame.method) in replies:
            peer.send(pika.frame.Method(frame.channel_number, replies[type(frame.method)]).marshal())
