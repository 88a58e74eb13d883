"""URLs name objects by their paths and by parameters such as `key`. Other parts are settings, or a question."""

import pytest

from splitbrain import History, check


def requests(put: str, get: str, answer: str, field: str = "url") -> list[dict[str, object]]:
    """Writes of 1 to `a` and of 2 to `b`, then a read of `a`."""
    rows = [("PUT", put.format("a"), "1"), ("PUT", put.format("b"), "2"), ("GET", get.format("a"), answer)]
    return [
        {"client": 1, "method": method, field: url, "body": body, "start": 10 * n, "end": 10 * n + 5}
        for n, (method, url, body) in enumerate(rows)
    ]


@pytest.mark.parametrize(
    ("field", "put", "get"),
    [
        ("url", "http://n1/kv/{}", "http://n2/kv/{}?consistent=true"),
        ("url", "http://n1/kv/{}?timeout=5", "http://n2/kv/{}/"),
        ("uri", "/kv?key={}", "/kv?quorum=2&key={}"),
        ("url", "/put?key={}", "/get?key={}"),
        ("url", "/kv/{}/put", "/kv/{}/get"),
        ("path", "/kv/{}", "/kv/{}?stale"),
    ],
)
def test_one_object_under_several_urls(field: str, put: str, get: str) -> None:
    assert check(requests(put, get, "1", field)).validity == "valid"
    assert check(requests(put, get, "2", field)).validity == "invalid"


@pytest.mark.parametrize(
    ("put", "get"), [("/kv/{}?cas=0", "/kv/{}"), ("/kv/{}", "/kv/{}?version=1"), ("/kv?x={}", "/kv?x={}")]
)
def test_a_parameter_that_may_matter_is_ambiguous(put: str, get: str) -> None:
    rows = requests(put, get, "1")
    assert "in `url` is" in check(rows).reason
    assert check(History.from_records(rows, "key=url")).validity != "unknown"


def test_endpoints_beside_a_key() -> None:
    rows = [row | {"k": key} for row, key in zip(requests("/v3/kv/put", "/v3/kv/range", "1"), "aba", strict=True)]
    assert [each.key for each in History.from_records(rows)] == [*"aba"]


@pytest.mark.parametrize(("answer", "validity"), [("1", "valid"), ("2", "invalid")])
def test_one_field_for_the_operation_and_the_key(answer: str, validity: str) -> None:
    rows = requests("/kv/{}/put", "/kv/{}/get", answer)
    assert check([{name: row[name] for name in row if name != "method"} for row in rows]).validity == validity
