"""Confirms guessed responses in many generated histories, without servers. The store's behavior is the oracle."""

import re
from collections.abc import Iterable
from contextlib import suppress
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest
from store_clients import site_of
from styled_server import STYLES, Store, framed
from styled_stores import CLIENTS, declared

from splitbrain import (
    Budget,
    Completion,
    History,
    Invocation,
    Refused,
    Unknown,
    kv,
    linearizable,
)
from splitbrain.bench.checking.runs.finished_run import FinishedRun
from splitbrain.bench.checking.runs.responses.ambiguities import describe_unrecognized_reads
from splitbrain.bench.checking.runs.responses.confirmation import unconfirmed_guesses
from splitbrain.bench.checking.runs.responses.review import review_responses
from splitbrain.bench.checking.runs.responses.suggestions import pattern_for
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.protocol import TcpProtocol
from splitbrain.systems.stores.responses import Response, matches

TCP_STYLES = [name for name in STYLES if isinstance(CLIENTS[name][0], TcpProtocol)]


class Link:
    """A socket to a store in this process. `declined` says for each request whether the store declined it."""

    def __init__(self, style: str, seed: int) -> None:
        self.style, self.store = style, Store(style, "correct", seed)
        self.declined: list[bool] = []

    def sendall(self, data: bytes) -> None:
        path = next(word for word in data.decode().split() if word.startswith("/"))
        self.response = framed(self.style, self.store.respond(*path[1:].split("/")))
        self.declined.append(self.store.has_declined)

    def recv(self, size: int) -> bytes:
        return self.response

    def settimeout(self, seconds: float) -> None:
        pass

    def close(self) -> None:
        pass


def history_of(steps: Iterable[tuple[str, str, Any, Any, Any]]) -> History:
    events: list[Any] = []
    for index, (f, key, given, output, outcome) in enumerate(steps):
        events.append(Invocation(operation=index, process=index, f=f, key=key, input=given, time=index))
        events.append(Completion(operation=index, process=index, outcome=outcome, output=output, time=index))
    return History.from_events(events)


def test_a_mismatch_is_confirmed_by_a_comparison_that_had_to_fail() -> None:
    steps = [("write", "x", 1, None, "ok"), ("write", "x", 2, None, "ok")]
    steps += [("cas", "x", (1, 3), False, "ok"), ("cas", "x", (2, 4), False, "ok"), ("cas", "x", (2, 5), False, "ok")]
    request = {"kind": "cas", "key": "x", "server": "n1", "request": "", "meaning": "mismatch", "certainty": "guess"}
    texts = {2: "comparison failed", 3: "replication failed", 4: "comparison failed"}
    exchanges = [Exchange(operation=index, text=text, **request) for index, text in texts.items()]
    assert unconfirmed_guesses(history_of(steps), exchanges) == [exchanges[1]]


@pytest.mark.slow
@pytest.mark.parametrize("style", TCP_STYLES)
def test_a_declined_request_is_never_confirmed(style: str, share: float) -> None:
    adapter = declared(style, "correct", 0).database
    for seed in range(round(100 * share)):
        link, random = Link(style, seed), Random(-seed - 1)
        client = adapter.connect(site_of(dial=lambda *_, link=link: link, addresses={"n1": "127.0.0.1"}))
        requests = [("read", "k3")] * 7 + [(random.choice(("read", "write")), random.choice("xyz")) for _ in range(60)]
        steps, exchanges = [], []
        for index, (f, key) in enumerate(requests):
            op = Invocation(operation=index, process=0, f=f, key=key, input=index if f == "write" else None, time=0)
            result = None, "info"
            with suppress(Refused, Unknown):
                result = client.invoke(op), "ok"
            steps.append((f, key, op.input, *result))
            exchanges += client.store_exchanges
        history = history_of(steps)
        unconfirmed = {each.operation for each in unconfirmed_guesses(history, exchanges)}
        mistaken = {each.index for each in history if each.outcome == "ok" and link.declined[each.index]}
        assert mistaken <= unconfirmed, seed


@pytest.mark.parametrize(
    ("texts", "unconfirmed"),
    [
        (["term 1"] * 4 + ["term 2"] * 2, []),
        (["code 1"] * 4 + ["code 2", "code 1"], [*range(6)]),
        ([f"index {number} at n{number % 2}" for number in range(6)], []),
        ([f"index {number}" for number in (1, 2, 3, 4, 5, 6, 0, -1, 7)], [*range(9)]),
        (["created"] + ["updated"] * 4, [0]),
        (["done"] * 20 + [""], [*range(21)]),
        (["done"] * 4 + ["leadership lost"] * 20, [*range(24)]),
    ],
)
def test_reading_a_write_back_confirms_its_form_only_without_a_rival(texts: list[str], unconfirmed: list[int]) -> None:
    steps, exchanges = [], []
    for value, text in enumerate(texts, 100):
        request = {"kind": "write", "key": "x", "server": "n1", "request": "", "value": str(value)}
        exchanges.append(Exchange(operation=len(steps), text=text, meaning="ok", certainty="guess", **request))
        steps += [("write", "x", value, None, "ok"), ("read", "x", None, value, "ok")]
    guesses = unconfirmed_guesses(history_of(steps), exchanges)
    assert [each.operation // 2 for each in guesses] == unconfirmed


def write_with(text: str, value: int, operation: int = 0) -> Exchange:
    request = {"kind": "write", "key": "x", "server": "n1", "request": "", "value": str(value)}
    return Exchange(operation=operation, text=text, meaning="ok", certainty="guess", **request)


@pytest.mark.parametrize(("error", "is_blamed"), [("leadership changed", False), ("saved", True)])
def test_an_error_is_not_confirmed_by_being_the_majority(error: str, is_blamed: bool) -> None:
    steps, exchanges, stored = [], [], None
    for value, (text, commits) in enumerate([("saved", True), (error, True), (error, True), (error, False)] * 5, 100):
        stored = value if commits else stored
        exchanges.append(write_with(text, value, len(steps)))
        steps += [("put", "x", str(value), None, "ok"), ("get", "x", None, str(stored), "ok")]
    played = FinishedRun(history_of(steps), SimpleNamespace(exchanges=exchanges), (), None)
    question = review_responses(played, len(steps), [linearizable(kv())], Budget()).ambiguous_response
    assert (question is None) if is_blamed else question.explains_violation


@pytest.mark.parametrize(
    ("unclear", "usual"),
    [
        ('{"code":7,"rev":N}', '{"code":0,"rev":N}'),
        ('{"index":0}', '{"index":N}'),
        ("VALUE", "VALUE N"),
        ("no shard for x", "saved x"),
    ],
)
def test_a_suggested_pattern_fits_later_runs_but_no_usual_response(unclear: str, usual: str) -> None:
    exchanges = [write_with(usual.replace("N", str(number)), number + 10) for number in range(1, 9)]
    exchanges.append(write_with(unclear.replace("N", "8"), 7))
    pattern = eval(pattern_for(exchanges[-1], exchanges), {"re": re})
    assert matches(pattern, Response(unclear.replace("N", "99")))
    assert not any(matches(pattern, Response(each.text)) for each in exchanges[:-1])


def test_advice_about_a_read_keeps_the_existing_declaration() -> None:
    request = {"operation": 0, "kind": "read", "key": "x", "server": "n1", "request": "", "status": 200}
    texts = {"missing": '{"code":4}', "value": '{"v":"7"}', "unrecognized": '{"v":""}'}
    exchanges = [Exchange(text=text, meaning=meaning, **request) for meaning, text in texts.items()]
    sentence = describe_unrecognized_reads(exchanges[-1:], exchanges).sentence
    assert "to `missing`" in sentence
    assert 'value="{value}"' not in sentence


def test_two_forms_of_a_missing_key_contest_each_other() -> None:
    texts = ["key not found", "leader not found", "leader not found"]
    request = {"kind": "read", "key": "x", "server": "n1", "request": "", "meaning": "missing", "certainty": "guess"}
    exchanges = [Exchange(operation=index, text=text, **request) for index, text in enumerate(texts)]
    history = history_of([("read", "x", None, None, "ok")] * 3)
    assert unconfirmed_guesses(history, exchanges) == exchanges
    assert unconfirmed_guesses(history, exchanges[:1]) == []
