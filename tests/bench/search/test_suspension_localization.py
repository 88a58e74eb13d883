"""A stall point is blamed only if the failure needs a stall. The runs are made up."""

import made_up_runs
import pytest
from made_up_runs import STORE, MadeUpRuns
from msgspec.structs import replace

from splitbrain import Outline, Plan, Test, run
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.search.suspension.localization import _is_in_window, localize_race
from splitbrain.bench.setup.setup import setup_of

POINT = "stall: in swap, after pthread_mutex_unlock"


@pytest.mark.parametrize("needs_stall", [True, False])
def test_the_control_without_stalls_decides(needs_stall, monkeypatch):
    MadeUpRuns(monkeypatch, lambda had: "lost write" if POINT in had or not needs_stall else "valid")
    kill = made_up_runs._fault
    monkeypatch.setattr(made_up_runs, "SITES", (POINT,))
    monkeypatch.setattr(made_up_runs, "_hits", lambda test: [POINT] if test.plan.stalls else [])
    monkeypatch.setattr(made_up_runs, "_fault", lambda unit, hit: replace(kill(unit, hit), family="stall"))
    stalls = plan_of(setup_of(Test(STORE, mode="simulated", faults="stall", seed=1))).stalls
    investigation, simpler = Investigation(), []
    investigation.subject = run(STORE, mode="simulated", seed=1, plan=Plan((), Outline("10s"), stalls=stalls))
    localize_race(investigation, simpler.append)
    assert simpler[-1].plan.blamed == ((POINT,) if needs_stall else ())


def test_a_failure_without_stalls_is_not_in_a_race_window(monkeypatch):
    MadeUpRuns(monkeypatch, lambda had: "lost write")
    assert not _is_in_window(run(STORE, mode="simulated", seed=1, faults="none"))
