"""Confirms guessed responses in many generated histories, without servers. The store's behavior is the oracle."""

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
    NemesisEvent,
    Refused,
    Test,
    Unknown,
    check,
    kv,
    linearizable,
)
from splitbrain.bench.judging.played import Played
from splitbrain.bench.judging.responses.confirmation import unconfirmed_guesses
from splitbrain.bench.judging.responses.review import reviewed
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.stores.protocol import TcpProtocol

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


def history_of(steps: Iterable[tuple[str, str, Any, Any, Any]], faults_at: int = 1000) -> History:
    events: list[Any] = [NemesisEvent(what="start", time=faults_at)]
    for index, (f, key, given, output, outcome) in enumerate(steps):
        events.append(Invocation(operation=index, process=index, f=f, key=key, input=given, time=index))
        events.append(Completion(operation=index, process=index, outcome=outcome, output=output, time=index))
    return History.from_events(events)


def test_a_write_that_was_retried_after_an_ambiguous_rejection_may_be_applied_twice() -> None:
    history = history_of([("append", "x", "7 ", None, "ok"), ("get", "x", None, "7 7 ", "ok")])
    request = {"operation": 0, "kind": "append", "key": "x", "server": "n1", "request": "append x 7_", "value": "7_"}
    rejection = Exchange(text="OK follower", meaning="not_leader", certainty="ambiguous", **request)
    played = Played(history, SimpleNamespace(exchanges=[rejection]), (), None)
    revised = reviewed(played, Test("raft", seed=1), [linearizable(kv())], Budget())
    assert revised.question.exchange == rejection
    assert check(history, "kv").grade == "invalid" != check(revised.history, "kv").grade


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
    seeds, runs_with_doubted_success = range(round(100 * share)), 0
    for seed in seeds:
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
        history = history_of(steps, faults_at=random.choice((20, 1000)))
        unconfirmed = {each.operation for each in unconfirmed_guesses(history, exchanges)}
        mistaken = {each.index for each in history if each.outcome == "ok" and link.declined[each.index]}
        assert mistaken <= unconfirmed, seed
        runs_with_doubted_success += len(unconfirmed - mistaken) > 3  # The first write of a key may be unconfirmed.
    assert runs_with_doubted_success <= len(seeds) / 20


@pytest.mark.parametrize(
    ("texts", "unconfirmed"),
    [
        (["term 1"] * 4 + ["term 2"] * 2, []),
        (["code 1"] * 4 + ["code 2", "code 1"], [4]),
        ([f"index {number} at n{number % 2}" for number in range(6)], []),
        (["done"] * 4 + ["", "leadership lost"], [4, 5]),
        (["done"] * 4 + ["leadership lost"] * 20, [*range(4, 24)]),
    ],
)
def test_reading_a_write_back_confirms_only_the_usual_form(texts: list[str], unconfirmed: list[int]) -> None:
    steps, exchanges = [], []
    for value, text in enumerate(texts, 100):
        request = {"kind": "write", "key": "x", "server": "n1", "request": "", "value": str(value)}
        exchanges.append(Exchange(operation=len(steps), text=text, meaning="ok", certainty="guess", **request))
        steps += [("write", "x", value, None, "ok"), ("read", "x", None, value, "ok")]
    guesses = unconfirmed_guesses(history_of(steps, faults_at=7), exchanges)
    assert [each.operation // 2 for each in guesses] == unconfirmed
