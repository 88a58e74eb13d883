"""The note that explains a slow run."""

import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import run
from splitbrain.bench.cli.new import write
from splitbrain.bench.pipeline import execution
from splitbrain.bench.pipeline.slow_run import Sample, slow_run_note
from splitbrain.bench.runtimes.activity import Activity
from splitbrain.support.units import SECOND

EARLIER = Sample(15.0, SECOND, 10, Activity(Counter({("n1", "n3"): 50_000}), Counter(n3=50_000)))
STALLED_SYSTEM = '''
"""Each run stands still until its watcher has finished, and each CPU reading is 10 s later."""
import itertools
from splitbrain.bench.pipeline import slow_run
from splitbrain.bench.definition.catalogue import system as bundled

system = bundled("ping_pong")
sampling = slow_run.SlowRunWatcher.sampling

def after_note(watcher, runtime):
    watcher._thread.join()
    return sampling(watcher, runtime)

slow_run.POLL_SECONDS = 0
slow_run.process_tree_cpu_seconds = itertools.count(step=10).__next__
slow_run.SlowRunWatcher.sampling = after_note
'''


def note_after(seconds: float = 2, operations: int = 20, messages: int = 40, wakeups: int = 100) -> str:
    activity = Activity(
        EARLIER.activity.messages + Counter({("c1", "n2"): messages, ("n2", "c1"): messages}),
        EARLIER.activity.wakeups + Counter(n2=wakeups),
    )
    return slow_run_note(EARLIER, Sample(20.0, round((1 + seconds) * SECOND), 10 + operations, activity))


def test_a_retry_storm_names_its_link() -> None:
    assert note_after(messages=4000, wakeups=9000) == (
        "20 s of CPU time for 3.0 s of simulated time; c1 and n2 exchange 4,000 messages per simulated second: "
        "if one of them retries or polls, add a pause"
    )


def test_a_polling_loop_names_its_node() -> None:
    assert "n2 wakes up 4,500 times per simulated second" in note_after(wakeups=9000)


def test_a_heavy_workload_is_not_blamed_on_a_node() -> None:
    note = note_after(operations=4000, messages=4000, wakeups=9000)
    assert "4,000 operations and 8,000 messages: lower --time" in note


def test_wakeups_that_the_traffic_explains_are_not_a_polling_loop() -> None:
    assert "lower --time, --rate" in note_after(messages=500, wakeups=3000)


def test_a_few_messages_in_a_short_time_are_not_a_storm() -> None:
    assert "the clients are waiting" in note_after(seconds=0.001, operations=0)


def test_a_stopped_clock_and_a_slow_startup_are_named() -> None:
    assert "not advancing" in note_after(seconds=0)
    assert "still starting" in slow_run_note(Sample(15.0), Sample(20.0))


def test_cheap_runs_and_long_fast_runs_get_no_note() -> None:
    assert not slow_run_note(Sample(5.0), Sample(10.0))
    assert not note_after(seconds=60, messages=100_000)


@pytest.fixture
def activities(monkeypatch: pytest.MonkeyPatch) -> list[Activity]:
    """The counters at the end of each run."""
    found = []
    drive = execution.drive

    def drive_and_count(runner, runtime, *others):
        ending = drive(runner, runtime, *others)
        found.append(runtime.activity())
        return ending

    monkeypatch.setattr(execution, "drive", drive_and_count)
    return found


def test_messages_of_nodes_are_counted(activities: list[Activity]) -> None:
    result = run("ping_pong", seed=1, faults="none", clients=1, operations=20)
    assert activities[0].messages.total() == 2 * len(result.history.operations)


@needs_tracer
@pytest.mark.slow
def test_packets_and_wakeups_of_programs_are_counted(activities: list[Activity], tmp_path: Path) -> None:
    write("store", tmp_path)
    declaration = (tmp_path / "kvstore.py").rename(tmp_path / "counted_store.py")
    run(str(declaration), seed=1, faults="none", servers=1, clients=1, operations=20)
    assert activities[0].messages["c0", "n1"] >= 20
    assert activities[0].wakeups["n1"] >= 20


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run", "run --seeds 2 -j 1", "campaign --seeds 2 -j 1"])
def test_each_command_prints_one_note_during_the_run(command: str, tmp_path: Path) -> None:
    (tmp_path / "stalled.py").write_text(STALLED_SYSTEM)
    arguments = f"{command} stalled.py --seed 1 --faults none --operations 20".split()
    done = subprocess.run(
        [sys.executable, "-m", "splitbrain", *arguments], cwd=tmp_path, text=True, capture_output=True
    )
    assert done.returncode == 0, done.stderr
    assert done.stderr.count(", is slow: ") == 1
    assert "ping_pong, seed 1, is slow: " in done.stderr
