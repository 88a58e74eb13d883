"""Heal brings back every server but those that a `crash` fault has stopped for good, in each mode that starts them."""

import os
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain import Adapter, Fault, Site, Test, Tolerance, external, run
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = pytest.mark.real_time

HERE = Path(__file__).parent
SERVER = HERE.parents[1] / "helpers" / "single_server"
ECHO = f"{sys.executable} {HERE / 'maelstrom' / 'maelstrom_nodes' / 'echo.py'}"
ONE_SERVER: dict[str, dict[str, Any]] = {
    "simulated": {"system": "exactly_once", "workload": "kv"},
    "real": {"system": "exactly_once", "workload": "kv", "mode": "real"},
    "databases": {"system": "registers:system", "workload": "register", "mode": "real"},
    "maelstrom": {"system": "maelstrom", "workload": "echo", "mode": "real", "binaries": (("node", ECHO),)},
}
SHORT: dict[str, Any] = {"seed": 1, "clients": 2, "rate": 100, "time": SECOND // 2, "timeout": SECOND // 2}

linux = pytest.mark.skipif(sys.platform != "linux", reason="programs are run on Linux only")


@pytest.fixture(autouse=True)
def registers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(SERVER)
    monkeypatch.setenv("PYTHONPATH", str(SERVER), prepend=os.pathsep)


def until_heal(family: Any, on: str) -> dict[str, Any]:
    fault = Fault(unit=0, family=family, at=200 * MILLISECOND, lasts=60 * SECOND, on=on)
    return {"faults": "plan.json", "schedule": (fault,)}


@pytest.mark.parametrize("family", ["kill", "crash"])
@pytest.mark.parametrize(
    "mode", ["simulated", *(pytest.param(name, marks=[linux, pytest.mark.slow]) for name in [*ONE_SERVER][1:])]
)
def test_a_killed_server_responds_after_heal_and_a_crashed_one_does_not(mode: str, family: str) -> None:
    result = run(Test(**ONE_SERVER[mode], **SHORT, **until_heal(family, "one"), servers=1, beyond_tolerance=True))
    healed = result.record.healed_at
    assert healed is not None
    outcomes = {each.outcome for each in result.history.operations if each.invoked >= healed}
    assert outcomes
    assert ("ok" in outcomes) == (family == "kill")


class Spare(Adapter):
    """Two servers of `registerd`, of which n2 has all data. A client of n1 needs n1 to be up all the same."""

    def commands(self, site: Site) -> list[list[str]]:
        from registers import Registerd

        return Registerd().commands(site)

    def connect(self, site: Site) -> Any:
        from registers import Client

        Client(site).close()
        return Client(replace(site, name="n2"))


spare = external(
    "spare", "", Spare(), note="", workloads=("register",), tolerance=Tolerance(kill=1, crash=1), servers=2, mode="real"
)


@linux
@pytest.mark.slow
def test_clients_of_a_crashed_server_of_a_database_are_served_by_the_others() -> None:
    test = Test(system=f"{__name__}:spare", workload="register", mode="real", **SHORT, **until_heal("crash", "n1"))
    record = run(test).record
    assert [(effect.family, effect.targets) for effect in record.effects] == [("crash", ("n1",))]
    assert record.liveness.met, record.liveness.sentence
