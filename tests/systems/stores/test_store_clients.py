"""The ready-made clients against scripted servers: what a response means, and when a request is sent again."""

import re
from dataclasses import replace
from itertools import count
from typing import Any

import pytest
from store_clients import Client, Servers

from splitbrain import Command, ContractError, Http, Lines, Redis, Refused, Site, Unknown, store
from splitbrain.reports.counterexample.responses import response_lines
from splitbrain.systems.stores.adapter import may_contact_any_server
from splitbrain.systems.stores.responses import Response, matches, phrase_expression

HTTP = Http(write="PUT /kv/{key} {value}", read="GET /kv/{key}", not_leader=409)
LINES = Lines(write="set {key} {value}", read="get {key}", missing="none", not_leader="follower")
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n12\r\n1\r\n3\r\n0\r\n\r\n"


def http(status: int, body: str = "", location: str = "") -> bytes:
    header = f"Location: {location}\r\n" if location else ""
    return f"HTTP/1.1 {status} X\r\n{header}Content-Length: {len(body)}\r\n\r\n{body}".encode()


@pytest.mark.parametrize(
    ("protocol", "response", "expected"),
    [
        (HTTP, http(200, "7\n"), 7),
        (HTTP, http(200, '"7"'), 7),
        (HTTP, http(404), None),
        (HTTP, http(200), Unknown),
        (HTTP, http(500, "7"), Unknown),
        (HTTP, http(200, "no leader"), Unknown),
        (HTTP, b"-ERR\r\n\r\n", Unknown),
        (HTTP, [b"HTTP/1.0 200 OK\r\n\r\n", b"7", b""], 7),
        (replace(HTTP, missing=""), http(200), None),
        (replace(HTTP, missing=""), http(503), Unknown),
        (replace(HTTP, value="{value}"), http(200, "7garbage"), "7garbage"),
        (replace(HTTP, value="rows.0.v"), http(200, '{"rows": [{"v": "7"}]}'), 7),
        (replace(HTTP, value="rows.0.v"), http(200, '{"rows": []}'), Unknown),
        (replace(HTTP, value='"{key}": "{value}"'), http(200, '{"x":"7"}'), 7),
        (replace(HTTP, value="v"), http(200, '{"v": "", "error": "timeout"}'), Unknown),
        (replace(HTTP, value="v", missing='"found": false'), http(200, '{"found":false}'), None),
        (Redis(), b"$-1\r\n", None),
        (Redis(), b"-ERR 7\r\n", Unknown),
        (Redis(), b"$1\r\n777\r\n", Unknown),
        (Redis(value="1"), b"*2\r\n:5\r\n$1\r\n7\r\n", 7),
        (LINES, b"503 busy\n", Unknown),
        (replace(LINES, value="OK {value}", missing="OK 1"), b"OK 12\n", 12),
        (replace(LINES, until=None), [b"1", b"2", b""], 12),
    ],
)
def test_read_responses_are_parsed(protocol: Any, response: Any, expected: object) -> None:
    assert Client(protocol, Servers(n1=[response]))("read") == expected


@pytest.mark.parametrize(
    ("protocol", "response", "expected"),
    [
        (HTTP, http(204), None),
        (HTTP, http(200, '{"success": true, "error": null, "node": "n1"}'), None),
        (HTTP, http(200, '{"success": false}'), Unknown),
        (HTTP, http(200, '{"Err": "ErrWrongLeader"}'), Unknown),
        (HTTP, http(404), Unknown),
        (HTTP, http(503, "try n2"), Unknown),
        (HTTP, http(302, location="/done"), Unknown),
        (HTTP, http(302, location="/kv/x?from=n2"), Unknown),
        (HTTP, http(301, "stored; replica n2"), Unknown),
        (HTTP, http(302, location="http://n1:7000/n2"), Unknown),
        (HTTP, http(302, location="http://n2@results:7000/"), Unknown),
        (HTTP, http(302, location="http://n2:9000/jobs/1"), Unknown),
        (HTTP, http(302, location="http://[n2:x/"), Unknown),
        (HTTP, b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 2\r\n\r\n\x1f\x8b", Unknown),
        (HTTP, http(303, location="http://n2/done"), Unknown),
        (replace(HTTP, ok=303), http(303, location="/kv/x"), None),
        (replace(HTTP, ok="done"), http(303, "done"), Unknown),
        (HTTP, [], Unknown),
        (HTTP, b"", Unknown),
        (replace(HTTP, ok="ok"), http(500, '{"ok": false}'), Unknown),
        (replace(HTTP, ok=200), http(200, '{"existed": false}'), None),
        (Redis(), b"$-1\r\n", Unknown),
        (Redis(), b"-TIMEOUT\r\n", Unknown),
        (LINES, b"NOT OK\n", Unknown),
    ],
)
def test_writes_that_must_not_be_retried(protocol: Any, response: Any, expected: object) -> None:
    servers = Servers(n1=[response], n2=[], n3=[])
    assert Client(protocol, servers)("write", 7) == expected
    assert servers.asked == ["n1"]


@pytest.mark.parametrize(
    ("protocol", "response"),
    [
        (HTTP, http(200, "123")),
        (HTTP, b"HTTP/1.1 100 Continue\r\n\r\n" + CHUNKED),
        (Redis(), b"$3\r\n123\r\n"),
        (Redis(value="2.1"), b"*3\r\n*0\r\n$-1\r\n*2\r\n:5\r\n$3\r\n123\r\n"),
        (LINES, b"123\r\n"),
        (replace(LINES, greeting="ready\n", until="END\n"), b"9\nready\n123\nEND\n"),
        (replace(LINES, until=re.compile("}"), value="v"), b'{"v": 123}'),
    ],
)
def test_split_and_truncated_responses(protocol: Any, response: bytes) -> None:
    for cut in range(1, len(response)):
        assert Client(protocol, Servers(n1=[[response[:cut], response[cut:]]]))("read") == 123
        assert Client(protocol, Servers(n1=[[response[:cut], b""]]))("read") is Unknown


@pytest.mark.parametrize(
    ("protocol", "rejection", "success"),
    [
        (HTTP, http(409, '{"me": "n1", "leader": "127.0.0.3:9000"}'), http(200)),
        (HTTP, http(307, location="http://127.0.0.3:7000/kv/x"), http(200)),
        (HTTP, http(302, location="http://n3:7000/kv/x"), http(200)),
        (HTTP, http(301, location="https://N3:7000/kv/x?via=n2"), http(200)),
        (Redis(), b"-MOVED 1 127.0.0.3:7000\r\n", b"+OK\r\n"),
        (LINES, b"ERR_FOLLOWER of n3.\n", b"ok\n"),
    ],
)
def test_each_operation_starts_at_its_own_server_and_follows_hints(protocol: Any, rejection: Any, success: Any) -> None:
    servers = Servers(n1=[rejection] * 2, n2=[], n3=[success] * 2)
    client = Client(protocol, servers)
    assert client("write", 1) is client("write", 2) is None
    assert (servers.asked, servers.connections, client.connection.answered_by) == (["n1", "n3"] * 2, 2, "n3")


def test_writes_to_a_fixed_primary_never_reach_a_replica() -> None:
    servers = Servers(n1=[b"1\n"], n2=[], n3=[b"ok\n", b"follower\n"])
    client = Client(LINES, servers, writes_to="n3")
    assert [client("write", 1), client("read"), client("write", 2)] == [None, 1, Refused]
    assert servers.asked == ["n3", "n1", "n3"]
    assert Client(LINES, Servers(n1=[]), writes_to="n3")("write", 1) is Refused


def test_an_operation_fails_only_if_every_attempt_was_rejected() -> None:
    assert Client(HTTP, Servers(n1=[http(409, "n3")], n3=[http(409, "n1")]))("write", 1) is Refused
    assert Client(HTTP, Servers(n1=[http(409)], n2=[b""], n3=[]))("write", 1) is Unknown


@pytest.mark.parametrize("first", [b"1\n2\n", [b"1\n", b"2\n"], [b"1\n", b""]])
def test_a_closed_connection_or_one_with_surplus_data_is_not_reused(first: Any) -> None:
    client = Client(LINES, Servers(n1=[first, b"3\n"]))
    assert [client("read"), client("read")] == [1, 3]


def test_a_connection_is_not_reused_after_a_timeout() -> None:
    """The late response may still be in flight, and would be taken for that of the next request."""
    servers = Servers(n1=[[], b"2\n"])
    client = Client(LINES, servers)
    assert [client("read"), client("read")] == [Unknown, 2]
    assert servers.connections == 2


@pytest.mark.parametrize(
    ("protocol", "f", "response", "meaning", "certainty"),
    [
        (HTTP, "write", http(202), "unknown", "certain"),
        (replace(HTTP, ok=202), "write", http(202), "ok", "certain"),
        (replace(HTTP, ok="OK"), "write", http(202, "OK"), "ok", "guess"),
        (HTTP, "write", http(200, "busy"), "ok", "guess"),
        (replace(HTTP, unknown="busy"), "write", http(200, "busy"), "unknown", "certain"),
        (replace(HTTP, unknown=""), "write", http(204), "ok", "certain"),
        (replace(HTTP, unknown=""), "read", http(200), "unknown", "certain"),
        (replace(HTTP, ok="success"), "write", http(200, '{"success":false}'), "unknown", "certain"),
        (replace(LINES, ok="STORED"), "write", b"NOT_STORED\n", "unknown", "certain"),
        (replace(LINES, ok="STORED"), "write", b"STORED locally\n", "ok", "guess"),
        (LINES, "write", b"OK follower\n", "not_leader", "certain"),
        (replace(LINES, not_leader="leader"), "write", b"not leader\n", "not_leader", "certain"),
        (HTTP, "read", http(200), "unrecognized", "certain"),
        (replace(HTTP, value="v"), "read", http(200, '{"v": null}'), "unrecognized", "certain"),
        (replace(HTTP, missing="not found"), "read", http(503, "leader not found"), "missing", "guess"),
        (replace(LINES, value="VALUE {value}", missing="404"), "read", b"VALUE 404\n", "value", "certain"),
        (replace(LINES, value="VALUE {value}"), "read", b"BUSY\n", "unknown", "certain"),
        (replace(LINES, value="VALUE {value}"), "read", b"null\n", "unrecognized", "certain"),
        (replace(LINES, value="VALUE {value}"), "read", b"ERR value 3 locked\n", "value", "guess"),
    ],
)
def test_exchanges_record_their_meaning_and_certainty(
    protocol: Any, f: str, response: bytes, meaning: str, certainty: str
) -> None:
    client = Client(protocol, Servers(n1=[response]))
    client(f, 7)
    assert [(each.meaning, each.certainty) for each in client.connection.store_exchanges] == [(meaning, certainty)]


def test_json_requests_and_session_fields() -> None:
    protocol = replace(HTTP, append='POST /a {"k": "{key}", "v": {"s": "{value}"}}', headers={"X-Seq": "{sequence}"})
    servers = Servers(n1=[http(200, "1_2_"), http(200)])
    client = Client(protocol, servers)
    assert [client("get"), client("append", "3 ")] == ["1 2 ", None]
    assert servers.requests[1] == (
        b"POST /a HTTP/1.1\r\nHost: 127.0.0.1:7000\r\nAccept-Encoding: identity\r\n"
        b"X-Seq: 2\r\nContent-Type: application/json\r\n"
        b'Content-Length: 28\r\n\r\n{"k": "x", "v": {"s": "3_"}}'
    )


def test_compare_and_set() -> None:
    protocol = replace(LINES, cas="cas {key} {expected} {value}", mismatch="differs")
    client = Client(protocol, Servers(n1=[b"ok\n", b"differs\n", b"busy\n", b"2\n", b"none\n"]))
    assert [client("cas", (old, 2)) for old in (1, 1, 1, None, None)] == [True, False, Unknown, False, Refused]


def test_an_impure_request_function_is_refused() -> None:
    numbers = count()
    with pytest.raises(ContractError, match="would not replay"):
        Client(replace(LINES, read=lambda op: f"get {next(numbers)}"), Servers(n1=[]))("read")


@pytest.mark.parametrize("value", ["7", "a b", -1, None])
def test_a_value_that_would_come_back_changed_is_refused(value: Any) -> None:
    with pytest.raises(ContractError, match="cannot hold"):
        Client(LINES, Servers(n1=[]))("write", value)


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("echo connecting >&2; echo 7", 7),
        ("echo not found >&2; exit 1", None),
        ("echo 7; exit 1", Unknown),
        ("test {name} = n3 || exit 3; echo {number}", 3),
    ],
)
def test_command_line_client(script: str, expected: object) -> None:
    protocol = Command(write="true {key} {value}", read=f"sh -c '{script}' {{key}}", missing="not found", not_leader=3)
    assert Client(protocol, None)("read") == expected


def test_client_class() -> None:
    class Own:
        def __init__(self, site: Site) -> None:
            self.number = site.number

        def read(self, key: str) -> str:
            if self.number == 1:
                raise Refused("the leader is n3")
            return str(self.number)

        def write(self, key: str, value: str) -> None:
            raise RuntimeError("deadline exceeded")

        def append(self, key: str, value: str) -> bool:
            return False

    client = Client(Own, None)
    assert [client("read"), client("write", 1)] == [3, Unknown]
    assert may_contact_any_server(store("server", port=7000, client=Own).database)
    assert not may_contact_any_server(store("server", port=7000, client=Redis()).database)
    with pytest.raises(ContractError, match="append returned False"):
        client("append", "1 ")


def test_raw_responses_name_the_server_in_a_rejection() -> None:
    client = Client(HTTP, Servers(n1=[http(409, "try n2")], n2=[http(200)]))
    client("write", 7)
    assert "→ 409 'try n2' (not_leader, names n2)" in list(response_lines(client.connection.store_exchanges))[1]


def test_raw_responses_include_the_attempt_that_timed_out() -> None:
    client = Client(HTTP, Servers(n1=[http(409)], n2=[[]]))
    assert client("write", 7) is Unknown
    _, *rows = response_lines(client.connection.store_exchanges)
    assert rows == ["  n1 'PUT /kv/x 7' → 409 '' (not_leader)", "  n2 'PUT /kv/x 7' → no response (unknown)"]


@pytest.mark.parametrize(("headers", "expected"), [({}, b"identity"), ({"accept-encoding": "*"}, b"*")])
def test_http_asks_for_an_uncompressed_response(headers: dict[str, str], expected: bytes) -> None:
    servers = Servers(n1=[http(200, "1")])
    assert Client(replace(HTTP, headers=headers), servers)("read") == 1
    assert re.findall(rb"Accept-Encoding: (\S+)", servers.requests[0]) == [expected]


@pytest.mark.parametrize("phrase", ["Not Leader", "not-leader", '"ok": 1', "{key} gone", "k", "7_{value}", "\u017f"])
@pytest.mark.parametrize("text", ["NOT LEADER", "not-leader", '{"ok":1}', "x gone", "\N{KELVIN SIGN}", "7_8", "s", ""])
def test_a_phrase_matches_a_long_response_as_its_expression_does(phrase: str, text: str) -> None:
    response = Response(f"{'0 ' * 500}{text}")
    assert matches(phrase, response) == matches(phrase_expression(phrase), response)
