"""An error that is not known to be a timeout or a lost connection may be an answer."""

import json
from pathlib import Path
from typing import Any

import pytest

import splitbrain

MISSING = (
    "HTTP Error 404: Not Found",
    "404 Client Error: Not Found for url: http://localhost:8000/kv/timeout",
    "404, message='Not Found', url='http://localhost/kv/x'",
    "Request failed with status code 404",
    "botocore.errorfactory.NoSuchKey: An error occurred (NoSuchKey) when calling the GetObject operation",
    "[Errno 2] No such file or directory: '/data/x'",
    "java.nio.file.NoSuchFileException",
    "KeyError('timeout')",
    "NotFoundException",
    "storage: object doesn't exist",
    "rpc error: code = NotFound desc = x",
    "get failed: key not found",
    {"Error": {"Code": "NoSuchKey", "Message": "The specified key does not exist."}},
    {"name": "HTTPError", "status": 404},
)
LOST = (
    "HTTP Error 503: Service Unavailable",
    "ReadTimeout",
    "Fail('ConnectionError')",
    "Remote end closed connection without response",
    "read ECONNRESET",
    "context deadline exceeded",
    {"type": "OSError", "message": "Broken pipe"},
)
DOUBTFUL = (
    "HTTPError",
    "Exception",
    "zorb",
    "unknown key",
    "rpc error: code = Unknown desc = zorb",
    "get failed: zorb",
    "An error occurred (404): NoSuchBucket",
    "Error 2 connecting to /tmp/redis.sock. No such file or directory.",
    {},
    {"type": "StoreError"},
)


def verdict_of(folder: Path, *ends: dict[str, Any], answers: str = "", good: Any = ()) -> Any:
    """The verdict on a put of `a`, and then on these operations, which are gets unless they say otherwise."""
    rows = [{"op": "put", "value": "a", **dict(good)}, {"value": "a", **dict(good)}, *ends]
    records = (
        {"client": n, "op": "get", "key": "k", "start": 10 * n + 1, "end": 10 * n + 5, **row}
        for n, row in enumerate(rows)
    )
    (path := folder / "history.jsonl").write_text("\n".join(map(json.dumps, records)))
    return splitbrain.check(splitbrain.load(path, answers=answers))


@pytest.mark.parametrize(
    ("error", "grade"),
    [(each, grade) for grade, kind in (("invalid", MISSING), ("valid", LOST), ("unknown", DOUBTFUL)) for each in kind],
    ids=str,
)
def test_read_error_text_determines_the_verdict(error: Any, grade: str, tmp_path: Path) -> None:
    assert verdict_of(tmp_path, {"error": error}).grade == grade


@pytest.mark.parametrize(
    ("end", "grade"),
    [
        ({"value": "FileNotFoundError"}, "invalid"),
        ({"value": "StoreError"}, "unknown"),
        ({"error_type": "HTTPError", "error_message": "HTTP Error 404: Not Found"}, "invalid"),
        ({"error": "HTTPError", "status_code": 503}, "valid"),
        ({"level": "error", "msg": "request failed: 404 Not Found"}, "unknown"),
        ({"level": "error", "msg": "request failed: timeout"}, "unknown"),
        ({"status": "error", "msg": "no such thing"}, "unknown"),
        ({"status": "error", "zorb": "HTTP Error 404"}, "unknown"),
        ({"status": "error", "msg": "timeout"}, "valid"),
        ({"ok": False, "error": None}, "unknown"),
        ({"error": "NoSuchKey", "end": None}, "invalid"),
    ],
    ids=str,
)
def test_errors_in_other_fields_determine_the_verdict(end: dict[str, Any], grade: str, tmp_path: Path) -> None:
    good = {name: {"status": "ok", "ok": True}[name] for name in end.keys() & {"status", "ok"}}
    timeouts = [{"op": "put", "value": "b", "ok": False, "error": "timeout"}] * ("ok" in end)
    assert verdict_of(tmp_path, end, {"value": "a"} | good, *timeouts, good=good).grade == grade


@pytest.mark.parametrize(("error", "grade"), [("rejected", "invalid"), ("ZorbError", "unknown"), ("timeout", "valid")])
def test_error_text_of_an_observed_write_determines_the_verdict(error: str, grade: str, tmp_path: Path) -> None:
    assert verdict_of(tmp_path, {"op": "put", "value": "b", "error": error}, {"value": "b"}).grade == grade


@pytest.mark.slow
def test_many_errors_are_one_question(tmp_path: Path) -> None:
    gets = [{"error": f"StoreError in request {number}"} for number in range(200)]
    assert "answers='get:<other>=absent'" in verdict_of(tmp_path, *gets).reason
    assert verdict_of(tmp_path, *gets, answers="get:<other>=absent").grade == "invalid"
    assert verdict_of(tmp_path, *gets, answers="get:<other>=info").grade == "valid"
    assert verdict_of(tmp_path, {"op": "delete"}, *gets).grade == "valid"


@pytest.mark.parametrize("type_", ["fail", "info"])
@pytest.mark.parametrize(
    ("error", "grade"), [("NoSuchKey", "unknown"), ("ZorbError", "unknown"), ("timeout", "vacuous")]
)
def test_errors_of_events(type_: str, error: str, grade: str, tmp_path: Path) -> None:
    put, get = {"f": "write", "value": 1}, {"f": "read", "value": None}
    events = [put, put | {"type": "ok"}, get, get | {"type": type_, "error": error}]
    lines = (json.dumps({"process": 0, "type": "invoke", "t": time, **each}) for time, each in enumerate(events))
    (path := tmp_path / "history.jsonl").write_text("\n".join(lines))
    assert splitbrain.check(path).grade == grade
