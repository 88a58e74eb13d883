"""An exact replay is promised only after a repeat was equal."""

import asyncio
import socket
import sys
from itertools import count
from pathlib import Path

import pytest

from splitbrain import Test, run, service
from splitbrain.reports.model.record import EXACT_REPLAY, SAME_SEED

BUGGY = {"bug": "previous-ping", "seed": 1, "faults": "none"}


async def leaking(name, port, peers, directory):
    """Sends a number that outlives the run."""
    await asyncio.start_server(lambda reader, writer: writer.close(), port=port)
    socket.socket(type=socket.SOCK_DGRAM).sendto(b"%d" % next(sys.numbers), ("s1", 9))
    await asyncio.Event().wait()


class Wrong:
    async def open(self, site): ...

    async def invoke(self, op):
        return 999 if op.f == "read" else None


UNSTEADY = service("unsteady", leaking, Wrong)


def test_a_run_that_was_repeated_with_the_same_events_is_exact(tmp_path: Path) -> None:
    assert run(Test(system="ping_pong", **BUGGY), tmp_path).record.again == EXACT_REPLAY
    assert "replays it exactly" in (tmp_path / "results.json").read_text()


def test_a_run_that_was_not_repeated_promises_only_the_seed(tmp_path: Path) -> None:
    assert run(Test(system="ping_pong", seed=1), tmp_path).record.again == SAME_SEED


@pytest.mark.slow
def test_a_rerun_that_differs_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "numbers", count(), raising=False)
    record = run(Test(system=f"{__name__}:UNSTEADY", seed=1, faults="none", operations=10), tmp_path).record
    assert record.grade == "invalid"
    assert record.again.startswith("runs it again, but a rerun differed")
