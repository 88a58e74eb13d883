"""Keys reach the server unchanged, or are refused before the run. Standard parsers and real shells are the oracle."""

import json
import sys
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.etree.ElementTree import fromstring

import pytest
from scripted_runs import execute, verdict_of
from store_clients import Client, Servers, site_of

from splitbrain import Command, Http, Lines, Process, Redis, Request, UsageError, run, store

KEYS = ["user#1", "a&1=2", "user 1", "it's", 'a"b\\', "a/../b?c", "50%+1", "é\n$(x);", "{value}", "<a>"]
CREATED = b"HTTP/1.1 201 X\r\nContent-Length: 0\r\n\r\n"
XML = {"content-type": "application/xml"}


def target(request: bytes) -> Any:
    return urlsplit(request.decode().split(" ")[1])


def body(request: bytes) -> str:
    return request.decode().partition("\r\n\r\n")[2]


def redis_words(request: bytes) -> list[str]:
    return request.decode().split("\r\n")[2::2]


def http(write: str, **more: Any) -> Http:
    return Http(write=write, read="GET /{key}", **more)


def sent(client: Any, key: str) -> bytes:
    servers = Servers(n1=[CREATED if isinstance(client, Http) else b"+OK\r\n"])
    store("kvd", port=7000, client=client).database._require_request("write", key, 7)
    assert Client(client, servers)("write", 7, key) is None
    return servers.requests[0]


@pytest.mark.parametrize(
    ("client", "key_in"),
    [
        (http("PUT /kv/{key}/{value}"), lambda request: unquote(target(request).path.split("/")[2])),
        (http("PUT /kv?k={key}&v={value}"), lambda request: dict(parse_qsl(target(request).query))["k"]),
        (http("PUT /kv k={key}&v={value}"), lambda request: dict(parse_qsl(body(request)))["k"]),
        (http("PUT /kv {key}={value}"), lambda request: parse_qsl(body(request))[0][0]),
        (http('PUT /kv {"k": "{key}", "v": {value}}'), lambda request: json.loads(body(request))["k"]),
        (http('PUT /kv <put k="{key}">{value}</put>', headers=XML), lambda request: fromstring(body(request)).get("k")),
        (Lines(write='["set", "{key}", {value}]', read='{"get": "{key}"}'), lambda request: json.loads(request)[1]),
        (Redis(), lambda request: redis_words(request)[1]),
        (Redis(write='SET "app:{key}" {value}'), lambda request: redis_words(request)[1].removeprefix("app:")),
        (Redis(write="""DO '{"k": "{key}"}' {value}"""), lambda request: json.loads(redis_words(request)[1])["k"]),
    ],
)
def test_a_server_decodes_the_original_key(client: Any, key_in: Callable[[bytes], str]) -> None:
    # XML turns a line break in an attribute into a space.
    keys = [key for key in KEYS if "\n" not in key] if getattr(client, "headers", {}) else KEYS
    assert [key_in(sent(client, key)) for key in keys] == keys


@pytest.mark.slow
@pytest.mark.usefixtures("in_tmp_path")
@pytest.mark.parametrize(
    ("command", "decode"),
    [
        ("""sh -c 'printf %s "$0" > key' {key}""", str),
        ("sh -c 'printf %s {key} > key'", str),
        ("""sh -c 'printf %s "{key}" > key'""", str),
        ("""sh -c 'printf %s "$0" > key' http://{endpoint}/kv/{key}""", lambda url: unquote(url.split("/")[4])),
        ("""sh -c 'printf %s "$0" > key' '{"k": "{key}"}'""", lambda text: json.loads(text)["k"]),
    ],
)
def test_a_command_receives_the_original_key(command: str, decode: Callable[[str], str]) -> None:
    client = Client(Command(write=command + " {value}", read="true {key}"), None)
    for key in KEYS:
        assert client("write", 7, key) is None
        assert decode(Path("key").read_text("utf-8")) == key


LINES = Lines(write="set {key} {value}", read="get {key}")


@pytest.mark.parametrize(
    ("client", "key", "value"),
    [
        (LINES, "user 1", 7),
        (LINES, "a\nb", 7),
        (LINES, "", 7),
        (LINES, "\ud800", 7),
        (LINES, "x", "text"),
        (Lines(write="set|{key}|{value}", read="get|{key}"), "a|b", 7),
        (Process(command="clerk", write="put {key} {value}", read="get {key}"), "a\tb", 7),
        (http("PUT /{key} {value}"), "..", 7),
        (http("PUT /kv {key} {value}"), "user 1", 7),
        (http("PUT /{key} {value}", headers={"Key": "{key}"}), "é", 7),
        (Redis(write="""EVAL "redis.call('SET', '{key}', {value})" 0"""), "it's", 7),
        (Command(write="kvctl put {key} {value}", read="kvctl get {key}"), "--help", 7),
    ],
)
def test_what_a_protocol_cannot_carry_is_refused_before_the_run(
    monkeypatch: pytest.MonkeyPatch, client: Any, key: str, value: Any
) -> None:
    module = ModuleType("declared")
    module.system = store("./missing-server", port=7000, client=client)
    monkeypatch.setitem(sys.modules, "declared", module)
    with pytest.raises(UsageError, match=r"^[^\n]*cannot (carry|have|hold)[^\n]*$"):
        run("declared:system", faults="none", requests=[Request("write", key, value, at="1s")])


@pytest.mark.parametrize("key", ["user#1", "it's", "é"])
def test_a_phrase_matches_the_echo_of_any_key(key: str) -> None:
    client = Lines(write="set {key} {value}", read="get {key}", value="{key} is {value}", missing="no key {key}")
    responses = [f"no key {key}\n", "OK\n", f"{key} is 7\n"]
    connection = Client(client, Servers(n1=[response.encode() for response in responses])).connection
    steps = [
        execute(connection, index, f, key, given)
        for index, (f, given) in enumerate([("read", None), ("write", 7), ("read", None)])
    ]
    assert ([step.completion.output for step in steps], verdict_of(steps)) == ([None, None, 7], "valid")


def test_a_secret_is_escaped_in_a_query_but_not_in_a_header() -> None:
    client = http("PUT /{key}?token={secrets.token} {value}", headers={"Token": "{secrets.token}"})
    servers, token = Servers(n1=[CREATED]), "a+b/c&d= e"
    adapter = store("kvd", port=7000, client=client, set_up=print).database
    execute(adapter.connect(site_of(dial=servers, secrets={"token": token})), 0, "write", "x", 7)
    assert parse_qsl(target(servers.requests[0]).query) == [("token", token)]
    assert f"Token: {token}\r\n".encode() in servers.requests[0]
