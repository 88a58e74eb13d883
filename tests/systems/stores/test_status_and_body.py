"""Only a declared status overrides its body, and a word in a body does not silently override the status."""

import re
from http.server import DEFAULT_ERROR_MESSAGE
from types import SimpleNamespace
from typing import Any

import pytest
from store_clients import Client

from splitbrain import Http
from splitbrain.bench.checking.runs.responses.forms import form_of
from splitbrain.bench.checking.runs.responses.suggestions import pattern_for
from splitbrain.reports.counterexample.responses import response_text
from splitbrain.systems.stores.exchange import Exchange

INPUTS = {"read": None, "write": 7, "cas": (6, 7)}


def exchange_of(f: str, response: str, key: str = "x", **patterns: Any) -> Exchange:
    status, _, body = response.partition(" ")
    data = f"HTTP/1.0 {status} X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    link = SimpleNamespace(recv=lambda _: data, **dict.fromkeys(("settimeout", "sendall", "close"), lambda *_: None))
    requests = {"read": "GET /{key}", "write": "PUT /{key} {value}", "cas": "PUT /{key}/{expected} {value}"}
    client = Client(Http(**requests, mismatch=409, **patterns), lambda *_: link)
    client(f, INPUTS[f], key)
    return client.connection.store_exchanges[0]


def error_page(message: str) -> str:
    return "404 " + DEFAULT_ERROR_MESSAGE % {"code": 404, "message": message, "explain": "Nothing matches"}


@pytest.mark.parametrize(
    ("f", "status", "meaning"),
    [
        ("write", 200, "ok"),
        ("write", 202, "ok"),
        ("write", 503, "not_leader"),
        ("read", 404, "missing"),
        ("read", 500, "missing"),
    ],
)
def test_a_status_that_is_declared_is_certain_with_any_body(f: str, status: int, meaning: str) -> None:
    exchanges = [exchange_of(f, f"{status} {body}", **{meaning: (status, "known")}) for body in ("", "known", "new")]
    assert {exchange.meaning for exchange in exchanges} == {meaning}
    assert [exchange.certainty for exchange in exchanges] == ["certain"] * 3


@pytest.mark.parametrize(("f", "response"), [("write", "201 queued"), ("read", "404 no route")])
def test_a_conventional_status_with_a_body_is_a_guess(f: str, response: str) -> None:
    assert exchange_of(f, response).certainty == "guess"


@pytest.mark.parametrize(
    ("response", "patterns", "is_discarded"),
    [
        ("200 saved, not replicated", {}, True),
        ("200 saved, not replicated", {"unknown": "not replicated"}, False),
        ("200 saved, not replicated", {"ok": "done"}, False),
        ("202 saved, not replicated", {}, False),
        ("500 saved, not replicated", {}, False),
        ("200 false", {}, False),
    ],
)
def test_only_an_undeclared_success_is_a_discarded_acknowledgement(
    response: str, patterns: dict[str, Any], is_discarded: bool
) -> None:
    exchange = exchange_of("write", response, **patterns)
    assert (exchange.meaning, exchange.ambiguity == "error-word") == ("unknown", is_discarded)


def test_an_html_error_is_quoted_and_declared_by_its_message() -> None:
    usual, unclear = (exchange_of("read", error_page(message)) for message in ("no such key", "no shard for x"))
    assert "no shard for x" in response_text(unclear)
    pattern = eval(pattern_for(unclear, [usual, unclear]), {"re": re})
    assert exchange_of("read", error_page("no shard for y"), "y", unknown=pattern).meaning == "unknown"
    assert exchange_of("read", error_page("no such key"), unknown=pattern).meaning == "missing"


def test_the_form_of_a_long_page_does_not_depend_on_the_length_of_its_key() -> None:
    pages = [exchange_of("read", error_page(f"{key} is missing " * 100), key) for key in ("x", "k3")]
    assert form_of(pages[0])[0] == form_of(pages[1])[0]
