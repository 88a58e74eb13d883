"""The bundled database clients keep a slow transaction open during its pause."""

import pytest

from splitbrain import Request, run
from splitbrain.support.units import SECOND
from splitbrain.systems.external import sql

pytestmark = pytest.mark.real_time

STEPS = (("r", 0, None), ("r", 1, None), ("r", 2, None))


@pytest.mark.parametrize(("pause", "expected"), [(0, [0, 1, 2]), (SECOND // 2, [0, "sleep 0.5", 1, 2])])
def test_the_pause_follows_the_first_step(pause, expected, monkeypatch):
    calls = []
    monkeypatch.setattr(sql.time, "sleep", lambda seconds: calls.append(f"sleep {seconds}"))
    assert sql.run_steps(STEPS, lambda f, key, value: calls.append(key), pause) == STEPS
    assert calls == expected


@pytest.mark.servers
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("system", "mode"),
    [
        ("postgres", "simulated"),
        ("postgres", "real"),
        ("galera", "real"),
        ("mongodb", "real"),
    ],
)
def test_a_transaction_lasts_at_least_its_pause(system, mode, installed):
    installed(system)
    request = Request("txn", input=STEPS, at=0, pause="1s")
    result = run(
        system, mode=mode, workload="append", servers=1, faults="none", requests=[request], time="1s", timeout="30s"
    )
    (op,) = result.history.operations
    assert op.outcome == "ok"
    assert op.completed - op.invoked >= SECOND
