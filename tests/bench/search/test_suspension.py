"""Runs with stalls: they find a race and name it, repeat as plain faults, and stay within the tolerance."""

import re
import subprocess
import sys
from dataclasses import replace as replace_data
from itertools import combinations
from pathlib import Path
from unittest.mock import Mock

import pytest
import racing_store
from compose_files import layer, programs, save, simulated
from msgspec.structs import replace
from traced import needs_tracer, require

from splitbrain import Fault, Outline, Plan, Stalls, Test, Trigger, UsageError, run
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.search.suspension.localization import localize_race
from splitbrain.nemesis.cluster.suspension_points import SuspensionPoint
from splitbrain.nemesis.fault import FaultLocation
from splitbrain.nemesis.injection.suspension_sampling import StallSampler
from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender
from splitbrain.reports.trace.storage import read_trace
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = needs_tracer
STORE = "racing_store:system"
RULES = Stalls(20 * MILLISECOND, 200 * MILLISECOND)


@pytest.fixture
def store(request, tmp_path, monkeypatch):
    level = getattr(request, "param", "-O2")
    require("cc")
    folder = Path(racing_store.__file__).parent
    subprocess.run(["cc", level, "-g", "-pthread", "-o", tmp_path / "store", folder / "store.c"], check=True)
    monkeypatch.setenv("RACING_STORE", str(tmp_path / "store"))
    monkeypatch.setenv("PYTHONPATH", str(folder.parent))
    monkeypatch.chdir(tmp_path)


def module(*words):
    return subprocess.run([sys.executable, "-m", *words], capture_output=True, text=True, check=False).stdout


def point(name):
    return SuspensionPoint(symbol=name, step="before lock", in_source=str, function=str)


@pytest.mark.slow
@pytest.mark.parametrize("store", ["-O0"], indirect=True)  # Inlining would change the name of the stall point.
def test_a_stall_in_the_window_shows_the_race_and_names_its_line(store):
    stalls = replace(RULES, only=("stall: in swap, after pthread_mutex_unlock",))
    result = run(Test(STORE, plan=Plan((), Outline(3 * SECOND), stalls=stalls)), "kept", trials=False)
    assert result.grade == "invalid"
    stalls = [each for each in read_trace(result.directory).key_events if each.kind == "stall"]
    assert any(each.node == "n1" and "`swap` (store.c:16)" in each.text for each in stalls)
    window = r"in `swap` \(store.c:16\), after `pthread_mutex_unlock`; meanwhile .* ran .*`swap`"
    assert any(re.match(window, each.place.words) for each in result.record.effects)


@pytest.mark.slow
@pytest.mark.long
def test_a_search_finds_the_race_and_names_its_window(store):
    """A stall with the lock held shows the race too: the threads that wait for the lock then take it in the window."""
    only_localize = ("--shrink", "--shrink-time=1ms")
    printed = module("splitbrain", "run", STORE, "--until-failure", "--seed=1", "--seeds=12", "-j1", *only_localize)
    assert re.search(
        r"a thread of n1 was suspended for \d+ ms in `swap` \(store.c:1[67]\), .*; meanwhile .*`swap`", printed
    )
    assert "\nReproduce" in printed
    assert "stall: in " in Path("runs/sites.json").read_text()


@pytest.mark.slow
@pytest.mark.long
def test_a_crash_names_its_stall_and_shrinks_to_a_test_with_that_one(store):
    result = run(STORE, "kept", faults="stall", options={"code": "crashing"}, seed=1)
    assert result.grade == "crashed"
    assert any(
        each.startswith("n1 crashed during or just after a thread suspension") for each in result.record.warnings
    )
    module("splitbrain", "shrink", "kept", "--emit-test", "test_race.py")
    text = Path("test_race.py").read_text()
    assert text.count('family="stall"') == 1
    printed = module("pytest", "test_race.py")
    assert "1 failed" in printed
    assert "--emit-test" not in printed


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("store", ["-O0"], indirect=True)
def test_a_race_that_needs_two_suspended_threads_gets_both_locations(store):
    needed = {f"stall: in {name}, after pthread_mutex_unlock" for name in ("enter_reader", "enter_writer")}
    stalls = replace(RULES, only=(*sorted(needed), "stall: in serve, after send"))
    test = Test(STORE, options={"code": "twofold"}, seed=1, plan=Plan((), Outline(8 * SECOND), stalls=stalls))
    told = []
    localize_race(investigation_of(test), told.append)
    assert {*told[-1].plan.blamed} == needed
    assert told[-1].record.place.count("a thread of n1 was suspended") == 2


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("store", ["-O0"], indirect=True)
def test_threads_are_suspended_in_the_program_of_an_image(store, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    (project := tmp_path / "project").mkdir()
    monkeypatch.chdir(project)
    save(project / "store.tar", "store:1", {"Cmd": ["/bin/store", "0.0.0.0", "crashing"]}, layer(programs(["store"])))
    (tmp_path / "store").unlink()
    files = {
        "compose.yaml": "services: {store: {image: 'store:1', expose: [7000]}}\nx-splitbrain: {images: [store.tar]}",
        "tests/parallel_driver_write": "bash -c 'exec 3<>/dev/tcp/store/7000; echo -1 $$ >&3; read <&3'",
    }
    stalls = replace(RULES, only=("stall: in swap, after pthread_mutex_unlock",))
    record = simulated(project, files, rate=20, plan=Plan((), Outline(2 * SECOND), stalls=stalls)).record
    assert record.grade == "crashed"
    assert any("in `swap` (store.c:16)" in each for each in record.warnings)


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("store", ["-O0"], indirect=True)
def test_localization_moves_from_the_lock_holder_to_the_race_window(store):
    stalls = replace(RULES, only=("stall: in swap, after pthread_mutex_lock",))
    told = []
    localize_race(
        investigation_of(Test(STORE, seed=1, plan=Plan((), Outline(10 * SECOND), stalls=stalls))), told.append
    )
    assert re.search(r"store.c:16\), after|store.c:17\), before", told[-1].record.place)


@pytest.mark.slow
@pytest.mark.long
def test_random_suspensions_replay_as_scheduled_faults(store):
    drawn = run(STORE, faults="stall", options={"code": "mended"}, operations=150, seed=1)
    assert drawn.grade == "valid"
    assert all(each.outcome != "info" for each in drawn.history.operations)
    faults = drawn.timing.chosen
    assert len(faults) > 10
    plan = replace(drawn.plan, faults=faults, added=tuple(each.unit for each in faults), stalls=None)
    assert run(replace(drawn.test, plan=plan)).record.event_log == drawn.record.event_log


@pytest.mark.slow
def test_suspensions_respect_the_pause_tolerance(store):
    effects = run(STORE, faults="stall,pause", servers=3, operations=300, seed=1).record.effects
    assert len({each.targets for each in effects if each.family == "stall"}) > 1
    for one, other in combinations([each for each in effects if each.count], 2):
        assert one.targets == other.targets or one.stopped <= other.started or other.stopped <= one.started


def test_a_visit_elsewhere_does_not_change_the_length_of_a_stall():
    def lengths(*others):
        draws = StallSampler(RULES, seed=1)
        for each in others:
            draws.sample("n1", point(each), 0, may_suspend=False)
        return [draws.sample("n1", point("a"), time * SECOND, may_suspend=True).duration for time in range(20)]

    assert lengths() == lengths("b", "c")
    assert len({*lengths()}) > 15


def test_steps_of_a_resumed_thread_are_not_attributed_to_another():
    inside, other, own = (replace_data(point(name), function=name.__str__) for name in ("put", "get", "save"))
    stall = Fault(unit=0, family="stall", on="trigger", at=Trigger(moment="point", type=inside.site), lasts=SECOND)
    effect = Mock(place=FaultLocation(server="n1", site="", operation="", words="", in_recovery=False))
    injector, levers = Mock(effects={0: effect}, points=Mock(due={})), Mock()
    injector.at_point = lambda server, _: injector.points.due.setdefault(server, (Mock(fault=stall), None))
    staller = ThreadSuspender(Plan((stall,), Outline(SECOND)), None, {"n1": "server"}, seed=1)
    staller.attach(injector, levers)
    for time, passed in ((0, inside), (SECOND // 2, other), (SECOND, own)):
        levers.time.now = time
        staller.visit("n1", passed, time)
    staller.ended(0)
    assert effect.place.words == "; meanwhile another thread ran `get`"


@pytest.mark.parametrize(("syncs", "kills"), [(3, 0), (40, 1)])
def test_a_kill_follows_the_end_of_a_stall_during_which_a_checkpoint_was_made(syncs, kills):
    injector, levers, timers = Mock(effects={0: Mock(place=None)}, points=Mock(due={})), Mock(), []
    injector.at_point = lambda server, _: injector.points.due.setdefault(
        server, (Mock(fault=injector.arm.call_args[0][0]), None)
    )
    levers.servers.states = {"n1": Mock(up=True, blocked=False, start_attempts=0)}
    levers.time = Mock(now=0, call=lambda _, function, *given: timers.append(lambda: function(*given)))
    rules = replace(RULES, only=(point("put").site,), endings=("kill",), after_checkpoints=True)
    staller = ThreadSuspender(Plan((), Outline(SECOND), stalls=rules), None, {"n1": "server"}, seed=1)
    staller.attach(injector, levers)
    stands = staller.visit("n1", point("put"), 0).duration
    staller.began(injector.points.due.pop("n1")[0].fault)
    for operation in ["sync log"] * syncs + ["remove log"]:
        staller.observe_point("n1", Mock(operation=operation))
    timers.pop()()
    staller.ended(0)
    for timer in timers:
        timer()
    assert [call.args[0].at.wait > stands for call in injector.inject.call_args_list] == [True] * kills


def test_open_phases_suspend_threads_continuously_but_only_at_unlocked_points():
    draws = StallSampler(replace(RULES, after_checkpoints=True), seed=1)
    draws.mark_open(point("open").site)
    times = range(4 * SECOND, 8 * SECOND, 10 * MILLISECOND)
    stood = {
        name: sum(draws.sample("n1", point(name), time, may_suspend=True).duration for time in times)
        for name in ("open", "locked")
    }
    assert stood["locked"] == 0
    assert stood["open"] > 4 * SECOND


def test_untried_points_are_preferred():
    draws = StallSampler(replace(RULES, tried=((point("old").site, 100),)), seed=1)
    visits = enumerate(["new", "old"] * 20)
    stood = [name for time, name in visits if draws.sample("n1", point(name), time * SECOND, may_suspend=True).duration]
    assert stood.count("old") <= 1 < 18 < stood.count("new")


@pytest.mark.parametrize(
    ("system", "faults", "words"),
    [
        ("raft", "stall", "for external programs with --mode simulated"),
        (STORE, [Fault(family="stall", at="1s", lasts="1s")], "use --faults stall"),
    ],
)
def test_a_stall_that_cannot_happen_is_refused(system, faults, words):
    with pytest.raises(UsageError, match=words):
        run(Test(system, faults=faults))


def investigation_of(test):
    investigation = Investigation()
    investigation.subject = run(test)
    return investigation
