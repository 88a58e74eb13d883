"""A read of unknown outcome does not end the session of its client."""

import json
from itertools import product
from pathlib import Path

import pytest

import splitbrain

pytestmark = pytest.mark.usefixtures("weaker_checkers")


def write_history(path: Path, rows: list[tuple[object, str, object, str]], *, paired: bool) -> Path:
    lines = []
    for n, (client, f, value, status) in enumerate(rows):
        if paired:
            end = 10 * n + 5 if status == "ok" else None
            line = {"in" if f == "write" else "out": value, "call": 10 * n, "return": end}
        else:
            line = {"value": value, "status": status, "start": 10 * n, "end": 10 * n + 5}
        lines.append(json.dumps({"client": client, "op": f, **line}))
    path.write_text("\n".join(lines))
    return path


@pytest.mark.parametrize(
    ("client", "paired"), [("a", False), (1, False), (1, True), (-3, False), (2**40 + 2**31, False)]
)
@pytest.mark.parametrize("timeouts", [1, 3])
@pytest.mark.parametrize(("last", "validity"), [(1, "valid"), (None, "invalid")])
def test_monotonic_reads_span_a_timeout(tmp_path, client, paired, timeouts, last, validity) -> None:
    lost = [(client, "read", None, "timeout")] * timeouts
    rows = [(0, "write", 1, "ok"), (client, "read", 1, "ok"), *lost, (client, "read", last, "ok")]
    assert (
        splitbrain.check(write_history(tmp_path / "h", rows, paired=paired), level="monotonic-reads").validity
        == validity
    )


@pytest.mark.slow
@pytest.mark.parametrize("paired", [False, True])
def test_only_a_write_of_unknown_outcome_ends_a_session(tmp_path, paired) -> None:
    steps = [("read", None, "ok"), ("read", None, "timeout"), ("write", 7, "timeout")]
    for chosen in product(steps, repeat=4):
        rows = [(1, "write", 7, "ok"), *((client, *step) for step in chosen for client in (1, 2))]
        history = splitbrain.load(write_history(tmp_path / "h", rows, paired=paired))
        assert len(splitbrain.History([*history])) == len(rows)  # which checks that no process overlaps itself
        sessions: dict[tuple[object, int], set[int]] = {}
        for n, (operation, (client, f, _, status)) in enumerate(zip(history, rows, strict=True)):
            ended = sum(row == (client, "write", 7, "timeout") for row in rows[:n])
            if (f, status) != ("read", "timeout"):
                sessions.setdefault((client, ended), set()).add(operation.process)
        assert all(len(processes) == 1 for processes in sessions.values())
        assert len(set().union(*sessions.values())) == len(sessions)
