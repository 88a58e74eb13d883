"""Every family of faults acts on services, or is refused with the reason."""

import called_service
import pytest
from asked_service import simulated

from splitbrain import Test, UsageError, run

PORT = called_service.PORT
MEET = ("s2", PORT)


def test_a_partition_stalls_connections_until_healed() -> None:
    with simulated(called_service.system) as asked:
        unit = asked.begin("partition", "s2", shape="isolate")
        before = asked.simulation.now
        assert asked.ask("connect", "s1", MEET, meanwhile=lambda: asked.end(unit)) == "connected"
        assert asked.simulation.now - before > 500_000_000


def test_a_paused_server_responds_later() -> None:
    with simulated(called_service.system) as asked:
        unit = asked.begin("pause", "s2")
        before = asked.simulation.now
        assert asked.ask("recall", "s2", "x", meanwhile=lambda: asked.end(unit)) is None
        assert asked.simulation.now - before > 500_000_000


def test_message_delays_apply_to_connections() -> None:
    with simulated(called_service.system) as asked:
        asked.begin("messages.delay", "all", rate=1.0, delay=2 * 10**9)
        before = asked.simulation.now
        asked.ask("recall", "s2", "x")
        assert asked.simulation.now - before > 500_000_000


def test_clocks_that_step_change_the_date_and_no_timer() -> None:
    with simulated(called_service.system) as asked:
        date, clock, *_ = asked.ask("clocks", "s1")
        asked.begin("clock.jump", "s1", delay=900 * 10**9)
        later, on, *_ = asked.ask("clocks", "s1")
        assert abs(later - date) > 1 > on - clock
        assert asked.ask("wait", "s1", 1.0) == 1.0


def test_a_lost_disk_is_empty_and_a_database_in_c_outlives_a_kill() -> None:
    with simulated(called_service.system, beyond=True) as asked:
        asked.ask("write", "s1", ("log", "safe", True))
        assert [asked.ask("count", "s1") for _ in range(2)] == [1, 2]
        asked.kill("s1")
        assert (asked.ask("read", "s1", "log"), asked.ask("count", "s1")) == ("safe", 3)
        asked.kill("s1", "disk.loss")
        assert (asked.ask("read", "s1", "log"), asked.ask("count", "s1")) == (None, 1)


@pytest.mark.slow
def test_a_torn_write_is_cut_short() -> None:
    with simulated(called_service.system) as asked:
        kept = set()
        for _ in range(12):
            asked.ask("replace", "s1", ("log", ""))
            asked.ask("write", "s1", ("log", "0123456789", False))
            asked.kill("s1", "disk.torn")
            kept.add(asked.ask("read", "s1", "log") or "")
        assert any(0 < len(text) < 10 for text in kept)


@pytest.mark.parametrize("family", ["messages.loss", "messages.duplicate"])
@pytest.mark.parametrize("beyond", [False, True])
def test_tcp_neither_loses_nor_duplicates_data(family: str, beyond: bool) -> None:
    with pytest.raises(UsageError, match="connections are reliable"):
        run(Test(system="called_service:system", seed=1, faults=family, beyond_tolerance=beyond))
