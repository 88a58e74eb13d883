"""Damages one response of a correct store, for each client. The run may pass only if a strict reference allows it.

A response is JSON data that a style turns into bytes. Text is a list of lines, each a list of words.
"""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import pytest
from response_mutations import mutations
from scripted_runs import execute, verdict_of
from store_clients import Client, Servers

from splitbrain import Command, ContractError, Http, Lines, Process, Redis, UsageError


def text(data: Any, separators: str = "\n ") -> str:
    if isinstance(data, list):
        return separators[0].join(text(part, separators[1:] or " ") for part in data)
    return "" if data is None else str(data)


def resp(data: Any) -> str:
    if isinstance(data, list):
        return f"*{len(data)}\r\n" + "".join(map(resp, data))
    return "$-1\r\n" if data is None else f":{data}\r\n" if isinstance(data, int) else f"${len(data)}\r\n{data}\r\n"


class Style(NamedTuple):
    """`reference` is a strict expression for the allowed responses to a read, given the value ("" if there is none)."""

    client: Any
    render: Callable[[Any], str]
    hit: Callable[[str, str], Any]
    miss: Any
    reference: Callable[[str, str], str]
    ok: Any = "OK"
    mismatch: Any = "DIFFERS"


HTTP = {"write": "PUT /{key} {value}", "read": "GET /{key}", "cas": "PUT /{key}/{expected} {value}"}
WORDS = {"write": "set {key} {value}", "read": "get {key}", "cas": "cas {key} {expected} {value}"}
CAT = {kind: f"sh -c 'cat response' {request}" for kind, request in WORDS.items()}
ANSWERS = {"missing": "NONE", "mismatch": "DIFFERS"}
ERROR = r"(?!VALUE\b)[A-Za-z]{2,}( [A-Za-z]+)*"
"""Words without any data, such as `BUSY`."""
MISS = r"(\d+ )?NONE( \w*)*"


def bare(key: str, value: str) -> str:
    return value or MISS


def prefixed(key: str, value: str) -> str:
    return f"(VALUE ?)?VALUE {value}|{ERROR}" if value else f"{MISS}|{ERROR}"


def with_any_lines(reference: Callable[[str, str], str]) -> Callable[[str, str], str]:
    """A client program may print other lines, if the declaration tells them from its response."""
    return lambda key, value: reference(key, value) if value else r"(?s:.*NONE.*)|" + ERROR


def in_json(key: str, value: str) -> str:
    """Any fields may surround the value, but there is only one row."""
    return rf'\{{.*"rows": \[\{{[^{{}}]*"v": "?{value}"?(, [^{{}}]*)?\}}\].*\}}' if value else "(?s:.*)"


def row(key: str, value: str) -> Any:
    return {"rows": [{"v": value, "rev": 3}], "node": "n1"}


def value_line(key: str, value: str) -> Any:
    return [["VALUE", value]]


def bare_line(key: str, value: str) -> Any:
    return [[value]]


NONE = [["NONE"]]
STYLES = {
    "http": Style(Http(**HTTP, **ANSWERS), text, bare_line, NONE, with_any_lines(bare)),
    "http/whole": Style(Http(**HTTP, **ANSWERS, value="{value}"), text, bare_line, NONE, with_any_lines(bare)),
    "http/json": Style(
        Http(**HTTP, value="rows.0.v", missing='"rows": []', mismatch='"swapped": 0'),
        json.dumps,
        row,
        {"rows": []},
        in_json,
        ok={"saved": True},
        mismatch={"swapped": 0},
    ),
    "http/expression": Style(
        Http(**HTTP, **ANSWERS, value=re.compile(r"VALUE (\d+)")), text, value_line, NONE, with_any_lines(prefixed)
    ),
    "lines": Style(Lines(**WORDS, **ANSWERS, value="VALUE {value}"), text, value_line, NONE, prefixed),
    "lines/key": Style(
        Lines(**WORDS, **ANSWERS, value="VALUE {key} {value};"),
        text,
        lambda key, value: [["VALUE", key, f"{value};"]],
        NONE,
        lambda key, value: f"(VALUE )?VALUE {key} {value};.*|{ERROR}" if value else prefixed(key, value),
    ),
    "redis": Style(
        Redis(**WORDS, mismatch="0"),
        resp,
        lambda key, value: value,
        None,
        lambda key, value: re.escape(resp(value or None)),
        mismatch=0,
    ),
    "redis/array": Style(
        Redis(**WORDS, mismatch="0", value="1"),
        resp,
        lambda key, value: [3, value],
        None,
        lambda key, value: rf"(?s:\*2\r\n.*){re.escape(resp(value))}" if value else re.escape(resp(None)),
        mismatch=0,
    ),
    "command": Style(Command(**CAT, **ANSWERS, value="{value}"), text, bare_line, NONE, with_any_lines(bare)),
    "process": Style(
        Process(command="sh -c 'while read _; do cat response; done'", **WORDS, **ANSWERS, value="VALUE {value}"),
        text,
        value_line,
        NONE,
        prefixed,
    ),
}


def script(seed: int) -> Iterator[tuple[str, str, Any, Any]]:
    """Yield the (f, key, input, output) of a sequential client of a dictionary."""
    random, data = Random(seed), {}
    values = iter(random.sample(range(10, 1000), 20))
    for f in ("read", "write", "read", "cas", "read", "failing cas", "write", "read"):
        if f == "read":
            yield f, "x", None, data.get("x")
        elif f == "write":
            data["x"] = next(values)
            yield f, "x", data["x"], None
        else:
            old, new = data["x"] if f == "cas" else next(values), next(values)
            yield "cas", "x", (old, new), old == data["x"]
            data["x"] = new if f == "cas" else data["x"]


def response_to(style: Style, f: str, key: str, output: Any) -> Any:
    if f == "read":
        return style.miss if output is None else style.hit(key, str(output))
    return style.mismatch if output is False else style.ok


def is_allowed(style: Style, f: str, key: str, output: Any, response: str) -> bool:
    """Any response to a change may be an error, unless it is the store's word for the opposite outcome."""
    if f == "read":
        return bool(
            re.fullmatch(
                style.reference(key, str(output or "")), response.strip("\n") if style.render is text else response
            )
        )
    return f == "write" or response != style.render(response_to(style, f, key, not output))


class Transport(Servers):
    """Delivers a response through a socket, and through the file that the client programs print."""

    def deliver(self, client: Any, response: str) -> None:
        framed = response if isinstance(client, Redis) else f"{response}\n"
        if isinstance(client, Http):
            framed = f"HTTP/1.1 200 OK\r\nContent-Length: {len(response)}\r\n\r\n{response}"
        elif isinstance(client, Process):
            framed = "".join(f"@response {line}\n" for line in response.split("\n"))
        self.responses["n1"] = [framed.encode()]
        if isinstance(client, Command | Process):
            # The last `cat` may not have reached the end of its file yet, and must not find new text there.
            Path("response").unlink(missing_ok=True)
            Path("response").write_text(framed)


@pytest.mark.slow_except("http/whole", "http/json", "lines", "redis")
@pytest.mark.usefixtures("in_tmp_path")
@pytest.mark.parametrize("name", STYLES)
def test_a_damaged_response_passes_only_if_the_reference_allows_it(name: str) -> None:
    style, transport = STYLES[name], Transport()
    operations = [*script(seed=len(name))]
    with closing(Client(style.client, transport).connection) as connection:

        def step(index: int, response: Any) -> Any:
            transport.deliver(style.client, style.render(response))
            return execute(connection, index, *operations[index][:3])

        responses = [response_to(style, f, key, output) for f, key, _, output in operations]
        steps = [step(index, response) for index, response in enumerate(responses)]
        assert verdict_of(steps) == "valid"
        passed, verdicts = [], set()
        for index, (f, key, _, output) in enumerate(operations):
            opposite = [("swap", response_to(style, f, key, not output))] if f == "cas" else []
            for kind, damaged in (*mutations(responses[index]), *opposite):
                try:
                    verdict = verdict_of([*steps[:index], step(index, damaged), *steps[index + 1 :]])
                except UsageError:  # A client program has printed two responses.
                    continue
                verdicts.add(verdict)
                if verdict == "valid" and not is_allowed(style, f, key, output, style.render(damaged)):
                    passed.append((f, output, kind, style.render(damaged)))
    assert not passed, "\n".join(map(repr, passed))
    assert "invalid" in verdicts


@pytest.mark.parametrize("stored", ["14", b"14", 14])
def test_a_client_class_cannot_return_a_damaged_value(stored: Any) -> None:
    def verdict_with(result: Any) -> str:
        methods = {"__init__": lambda *_: None, "write": lambda *_: None, "read": lambda *_: result}
        connection = Client(type("Own", (), methods), None).connection
        try:
            return verdict_of([execute(connection, 0, "write", "x", 14), execute(connection, 1, "read", "x")])
        except ContractError:
            return "refused"

    is_bytes = isinstance(stored, bytes)
    results = [result for _, result in mutations("14" if is_bytes else stored) if result != "14"]
    results = [result.encode() if is_bytes and isinstance(result, str) else result for result in results]
    assert verdict_with(stored) == "valid"
    assert [result for result in results if verdict_with(result) == "valid"] == []
