"""A failed warm-up of a declared store suggests only the remedies that fit its client and responses."""

import re
from dataclasses import replace

import pytest

from splitbrain import Http, Lines, Tls
from splitbrain.bench.runner.startup.store_advice import FailedRequest, store_advice
from splitbrain.systems.stores.exchange import Exchange

HTTP = Http(write="PUT /{key} {value}", read="GET /{key}")
LINES = Lines(write="set {key} {value}", read="get {key}", keep_alive=False)


def failed_request(kind, meaning="unknown", is_of_missing_key=False, **response):
    exchange = Exchange(operation=0, kind=kind, key="x", server="n1", request="", text="", meaning=meaning, **response)
    return FailedRequest(exchange, is_of_missing_key)


@pytest.mark.parametrize(
    ("client", "failure", "remedies"),
    [
        (HTTP, failed_request("write", status=421), ["not_leader"]),
        (HTTP, failed_request("read", "value", status=200), ["value"]),
        (HTTP, failed_request("read", status=500, is_of_missing_key=True), ["missing", "not_leader"]),
        (HTTP, failed_request("write", has_response=False), ["--timeout", "keep_alive", "writes_to"]),
        (HTTP, FailedRequest(None), []),
        (LINES, failed_request("write"), ["ok", "not_leader"]),
        (LINES, failed_request("read", has_response=False), ["--timeout", "until"]),
        (object, FailedRequest(None), ["read", "Refused", "--timeout"]),
    ],
)
def test_only_applicable_remedies_are_named(client, failure, remedies):
    advice = " ".join(store_advice(client, [failure], ()))
    assert re.findall(r"(?<=`)\w+|--\w+|AUTH|TLS", advice) == remedies


@pytest.mark.parametrize(("tls", "remedies"), [(None, ["tls"]), (Tls(), ["cert"]), (Tls(cert="client.pem"), [])])
def test_silent_servers_may_require_tls(tls, remedies):
    failures = [failed_request(kind, has_response=False) for kind in ("read", "write")]
    advice = " ".join(store_advice(replace(HTTP, tls=tls), failures, ()))
    assert re.findall("`(tls|cert)", advice) == remedies
