"""Real databases judge the simulated disk: they survive power failures if they sync, and lose writes if they do not."""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import pytest

from splitbrain import Fault, RunResult, Trigger, run
from splitbrain.reports.model.failure import failure_of
from splitbrain.support.units import SECOND

pytestmark = [pytest.mark.servers, pytest.mark.slow, pytest.mark.real_time]

Installed = Callable[[str], dict[str, str]]


class Settings(NamedTuple):
    """The arguments of `program` with which it syncs, and with which it does not. `"$@"` are those of the adapter."""

    program: str
    safe: str
    weak: str
    servers: int
    restart: int
    """Seconds in which the servers start again and serve some operations."""
    options: tuple[tuple[str, str], ...] = ()


SETTINGS = {
    "etcd": Settings("etcd", '"$@"', "", servers=3, restart=3),  # with --unsafe-no-fsync it never starts again
    "redis": Settings(
        "redis-server", '"$@"', '"$@" --appendfsync no', servers=1, restart=2, options=(("appendfsync", "always"),)
    ),
    "postgres": Settings("postgres", '"$@"', '"$@" --fsync=off', servers=1, restart=2),
    "zookeeper": Settings("java", '"$@"', '-Dzookeeper.forceSync=no "$@"', servers=3, restart=4),
}


def with_power_failures(system: str, arguments: str, installed: Installed, folder: Path, seed: int = 1) -> RunResult:
    """All servers lose power three times, after their disks have stood still for a moment or for a while."""
    settings = SETTINGS[system]
    script = folder / settings.program
    script.write_text(f"#!/bin/sh\nexec {installed(system)[settings.program]} {arguments}\n")
    script.chmod(0o755)
    apart = settings.restart * SECOND
    schedule = [
        Fault(family="power", on="all", at=SECOND + number * apart, delay=delay, lasts=SECOND // 2)
        for number, delay in enumerate(("1ms", "20ms", "300ms"))
    ]
    given = {"binaries": {settings.program: str(script)}, "servers": settings.servers, "time": 2 * (SECOND + apart)}
    given["options"] = dict(settings.options)
    return run(system, workload="set", mode="simulated", seed=seed, rate=20, schedule=schedule, trials=False, **given)


@pytest.mark.long_except("etcd")
@pytest.mark.parametrize("system", ["etcd", "redis", "postgres", "zookeeper"])
def test_a_database_that_syncs_survives(system: str, installed: Installed, tmp_path: Path) -> None:
    result = with_power_failures(system, SETTINGS[system].safe, installed, tmp_path)
    assert result.grade == "valid", result.record.sentence
    assert [effect.count for effect in result.record.effects] == [SETTINGS[system].servers] * 3


@pytest.mark.long_except("redis")
@pytest.mark.parametrize("system", ["redis", "postgres", "zookeeper"])
def test_a_database_that_does_not_sync_loses_writes(system: str, installed: Installed, tmp_path: Path) -> None:
    result = with_power_failures(system, SETTINGS[system].weak, installed, tmp_path)
    assert result.grade == "crashed" or failure_of(result).anomaly == "lost", "its files may be torn, too"
    assert any("unsynced changes" in effect.detail for effect in result.record.effects)


@pytest.mark.long
def test_etcd_serves_without_a_server_that_finds_damage(installed: Installed) -> None:
    """Each damage may be harmless, so there are several."""
    installed("etcd")
    schedule = [Fault(family="corruption", on="n2", at=(1 + 2 * number) * SECOND, lasts="900ms") for number in range(5)]
    result = run("etcd", workload="set", mode="simulated", seed=1, rate=10, time="10s", schedule=schedule)
    assert result.grade == "valid", result.record.sentence
    assert result.record.liveness.met
    assert {(crash.node, crash.excuse) for crash in result.record.crashes} == {("n2", "corruption")}
    assert "(damaged n2/" in result.record.effects[0].detail


@pytest.mark.long
def test_postgres_sees_the_errors_of_its_syncs_and_loses_nothing(installed: Installed, tmp_path: Path) -> None:
    installed("postgres")
    # Only the sync of one commit fails. Errors in the recovery from that may keep PostgreSQL down for the whole run.
    asked, answered = Trigger(moment="invoke", type="add", after="300ms"), Trigger(moment="complete", type="add")
    errors = Fault(family="files.errors", on="all", at=asked, until=answered, lasts="1s", rate=1.0)
    recovers = Trigger(moment="point", type="> remove data/pg_dynshmem/mmap.#", after="300ms")
    waits = Fault(family="pause", on="n1", at=recovers, lasts="10ms")  # until the client has got its error
    given = {"schedule": [errors, waits], "time": "2s", "clients": 1, "beyond_tolerance": True}
    result = run("postgres", tmp_path, workload="set", mode="simulated", seed=1, **given)
    assert result.grade == "valid", result.record.sentence
    assert "PANIC:  could not fdatasync file" in (tmp_path / "nodes" / "n1.log").read_text()
