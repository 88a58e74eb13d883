"""The way of a message through a service is there twice, in Python and in C++. A seed gives the same run in both."""

from importlib.util import find_spec

import pytest

from splitbrain import Test, run
from splitbrain.bench.worlds.simulated.loop import NATIVE, Loop
from splitbrain.bench.worlds.simulated.services import PYTHON, TWINNED

SERVICES = ("tested_services:correct", *(f"small_services:{name}" for name in ("bulk", "threads", "udp", "race")))
BUILT = NATIVE and find_spec("splitbrain.bench.worlds.simulated.services._native._services") is not None


@pytest.mark.skipif(not BUILT, reason="native code was not built, or is turned off")
@pytest.mark.parametrize("system", SERVICES)
def test_both_give_the_same_run(system: str, share: float, monkeypatch: pytest.MonkeyPatch) -> None:
    def runs(native: bool) -> list[tuple[str, str]]:
        monkeypatch.setattr(Loop, "_native", native)
        records = [run(Test(system=system, seed=seed)).record for seed in range(round(10 * share))]
        assert {vars(kind)[name] is PYTHON[name] for name, kind in TWINNED.items()} == {not native}
        assert {record.grade for record in records} <= {"valid", "invalid"}
        return [(record.event_log, record.grade) for record in records]

    assert runs(native=True) == runs(native=False)
