"""Slow servers, and servers that can open no further files, in real mode."""

import os
import resource
from collections.abc import Iterator
from pathlib import Path

import pytest
from note_servers import Driver, deploy, example, system

from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import run
from splitbrain.bench.runtimes.actions import Undo
from splitbrain.bench.runtimes.node_processes.runtime import LocalRuntime
from splitbrain.errors import UsageError

pytestmark = pytest.mark.real_time


@pytest.fixture(scope="module")
def runtime() -> Iterator[LocalRuntime]:
    with LocalRuntime(example(), deploy(2, None), system.fault_model) as opened:
        yield opened


@pytest.fixture
def driver(runtime: LocalRuntime) -> Iterator[Driver]:
    yield Driver(runtime)
    runtime._injector.heal()


def wait_for_state(runtime: LocalRuntime, server: str, wanted: str) -> None:
    """Wait until the process is in one of these states."""
    path = Path(f"/proc/{runtime.pids()[server]}/stat")
    while path.read_text().rpartition(")")[2].split()[0] not in wanted:
        os.sched_yield()


def kill_and_start(runtime: LocalRuntime, driver: Driver, server: str) -> None:
    killed = driver.begin("kill", server)
    runtime.perform(Undo(killed.fault.unit))
    while not runtime._coordinator.all_started:
        driver.reports += runtime.advance(None)


def open_file_limit(runtime: LocalRuntime, server: str) -> int:
    return resource.prlimit(runtime.pids()[server], resource.RLIMIT_NOFILE)[0]


@pytest.mark.slow
def test_a_slow_server_is_paused_repeatedly_and_still_responds(runtime: LocalRuntime, driver: Driver) -> None:
    unit = driver.begin("cpu.slow", "s1", rate=0.6)
    assert unit.nodes == ("s1",)
    for _ in range(2):
        wait_for_state(runtime, "s1", "T")
        wait_for_state(runtime, "s1", "RS")
    driver.notes("s1")
    runtime.perform(Undo(unit.fault.unit))
    wait_for_state(runtime, "s1", "RS")
    assert driver.count(unit) > 50
    (effect,) = [effect for effect in runtime.effects if effect.unit == unit.fault.unit]
    assert effect.done.endswith(" ms of CPU throttling")
    assert effect.detail == "s1 for 60% of the time"


@pytest.mark.slow
def test_a_slow_server_may_be_paused_and_killed_and_is_slow_again_when_it_is_back(
    runtime: LocalRuntime, driver: Driver
) -> None:
    slow = driver.begin("cpu.slow", "s1", rate=0.5)
    paused = driver.begin("pause", "s1")
    wait_for_state(runtime, "s1", "T")
    driver.ask("look", "s1")
    assert driver.silence()
    runtime.perform(Undo(paused.fault.unit))
    kill_and_start(runtime, driver, "s1")
    driver.notes("s1")
    wait_for_state(runtime, "s1", "T")
    runtime.perform(Undo(slow.fault.unit))
    wait_for_state(runtime, "s1", "RS")
    assert driver.count(slow) > 0


@pytest.mark.slow
def test_a_server_is_not_made_slow_twice(driver: Driver) -> None:
    driver.begin("cpu.slow", "s1", rate=0.1)
    assert driver.begin("cpu.slow", "s1", rate=0.1).downgraded == "s1 already has such a fault"
    assert driver.begin("cpu.slow", "all", rate=0.1).nodes == ("s2",)


def test_open_files_are_limited_and_the_limit_is_lifted(runtime: LocalRuntime, driver: Driver) -> None:
    before = open_file_limit(runtime, "s1")
    unit = driver.begin("files.limit", "s1")
    assert open_file_limit(runtime, "s1") < 100 < before
    assert driver.count(unit) == 1
    runtime.perform(Undo(unit.fault.unit))
    assert open_file_limit(runtime, "s1") == before


@pytest.mark.slow
def test_a_connection_that_a_limited_server_cannot_accept_is_made_later(runtime: LocalRuntime, driver: Driver) -> None:
    driver.begin("files.limit", "s1")
    driver.notes("s2")
    kill_and_start(runtime, driver, "s2")
    number = driver.ask("pass", "s2", "s1")  # over a new connection
    assert driver.silence()
    driver.heal()
    driver.answered(number)


@pytest.mark.slow
@pytest.mark.parametrize("faults", ["cpu.slow", "files.limit,kill"])
def test_resource_faults_are_rejected_for_simulated_nodes(tmp_path: Path, faults: str) -> None:
    test = Test(system="primary_backup", workload="kv", seed=1, faults=faults)
    name = faults.partition(",")[0]
    with pytest.raises(UsageError, match=f"{name}: .* use --mode real"):
        run(test, tmp_path / "run")
    assert not (tmp_path / "run").exists()
