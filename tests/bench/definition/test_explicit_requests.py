"""Tests whose requests are chosen, not drawn."""

from pathlib import Path

import msgspec
import pytest

from splitbrain import Fault, Request, Test, UsageError, run
from splitbrain.bench.cli import main
from splitbrain.bench.storage.run_directory import read_recorded
from splitbrain.support.units import MILLISECOND, SECOND

CUT = Fault(unit=0, family="partition", shape="isolate", on="s1", at=100 * MILLISECOND, lasts=400 * MILLISECOND)
REQUESTS = (
    Request("write", "x", 1, thread=0, at=200 * MILLISECOND),
    Request("read", "x", thread=1, at=150 * MILLISECOND),
    Request("write", "y", 2, thread=0, at=200 * MILLISECOND),
    Request("read", "y", thread=1),
)


def with_requests(*requests: Request, **changes: object) -> Test:
    given = {"system": "primary_backup", "seed": 7, "clients": 2, "time": SECOND, "schedule": [CUT], **changes}
    return Test(**given, requests=requests)  # type: ignore[arg-type]


def test_clients_send_only_the_explicit_requests() -> None:
    result = run(with_requests(*REQUESTS))
    assert result.record.grade == "valid"
    asked = [(each.f, each.key, each.input, each.node, each.invoked) for each in result.history]
    assert asked[:2] == [("read", "x", None, "c1", 150 * MILLISECOND), ("write", "x", 1, "c0", 200 * MILLISECOND)]
    assert asked[2][:4] == ("write", "y", 2, "c0")  # as soon as its client was free
    assert asked[2][4] >= (result.history[1].completed or SECOND)
    assert asked[3] == ("read", "y", None, "c1", SECOND)
    assert len(asked) == 4
    assert result.record.healed_at == SECOND
    assert result.record.liveness.met


def test_liveness_is_not_checked_without_a_final_request() -> None:
    result = run(with_requests(*REQUESTS[:2]))
    assert not result.record.liveness.promised
    assert result.record.ended_at == SECOND


def test_a_run_is_replayed_from_its_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    result = run(with_requests(*REQUESTS), "mine")
    assert read_recorded(tmp_path / "mine").test == result.test
    assert main.run(["replay", "mine"]) == 0
    assert "Same as recorded: the event logs are equal." in capsys.readouterr().out


def test_a_test_without_explicit_requests_stores_none(tmp_path: Path) -> None:
    test = Test(system="raft", seed=3, operations=20)
    run(test, tmp_path / "mine")
    stored = msgspec.json.decode((tmp_path / "mine" / "test.json").read_bytes())
    assert "requests" not in stored["test"]


def test_request_values_are_normalized_like_history_values() -> None:
    test = with_requests(Request("txn", ["a", 1], [["read", "x", None]]))  # type: ignore[arg-type]
    assert test.requests == (Request("txn", ("a", 1), (("read", "x", None),)),)
    assert msgspec.convert(msgspec.to_builtins(test), Test) == test


@pytest.mark.parametrize(
    ("request_", "message"),
    [
        (Request("read", thread=2), "request 0 has thread 2, but the 2 clients are numbered from 0"),
        (Request("read", at=SECOND), "request 0 is scheduled at 1 s, but faults end at 1 s: increase `time`"),
        (Request("read", at=-1), "request 0: at is -1: expected an integer or None"),
        (Request("read", at=0.5), "request 0: at is 0.5: expected a duration with a unit"),  # type: ignore[arg-type]
        (Request("read", key=0.5), "request 0: 0.5 is not a valid key: use null, integers, strings or lists of those"),
        (Request(""), "request 0: f is '': expected an operation name"),
        ({"g": "read"}, "request 0: got an unexpected keyword argument 'g'"),
        ("read", "requests must be a list of splitbrain.Request"),
    ],
)
def test_invalid_requests_are_rejected(request_: Request, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        with_requests(request_)
    assert str(raised.value).startswith(message)
