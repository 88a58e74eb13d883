"""Runs that end at the first violation."""

import msgspec
import pytest
from seed_search import passing
from stored_plans import stored

from splitbrain import Fault, Request
from splitbrain.bench.definition.test import Test, run_id
from splitbrain.bench.pipeline.run import run
from splitbrain.bench.runner.replay_command import command
from splitbrain.errors import UsageError
from splitbrain.histories.event import Completion
from splitbrain.support.units import SECOND

BROKEN = stored("stale backup")
STOPPED = msgspec.structs.replace(BROKEN, stop_on_violation=True)


def test_a_run_ends_with_the_completion_that_shows_the_violation() -> None:
    whole, stopped = run(BROKEN), run(STOPPED)
    assert (whole.record.grade, stopped.record.grade) == ("invalid", "invalid")
    first = list(whole.history.events())[: len(list(stopped.history.events()))]
    assert first == list(stopped.history.events())
    last = first[-1]
    assert isinstance(last, Completion)
    key = max(stopped.history.operations, key=lambda each: each.completed or 0).key
    assert stopped.record.sentence.endswith(f'"{key}"; stopped at the first violation, at {last.time / SECOND:.3f} s')
    assert stopped.record.healed_at is None
    assert not stopped.record.liveness.promised


def test_a_run_stops_at_the_first_non_linearizable_event() -> None:
    stopped = run(STOPPED)
    (checker,) = (each for each in stopped.verdicts if each.checker == "linearizable")
    assert checker.validity == "invalid"
    assert {evidence.culprit for evidence in checker.evidence} == {
        max(stopped.history.operations, key=lambda each: each.completed or 0).index
    }


def test_a_broken_invariant_ends_a_run_too() -> None:
    result = run("primary_backup", bug="no-backup-ack", seed=1, faults="none", stop_on_violation=True)
    (finding,) = result.record.findings
    assert result.record.ended_at == finding.time
    assert result.record.sentence.endswith(f"; stopped at the first violation, at {finding.time / SECOND:.3f} s")


def test_a_valid_run_does_not_stop_early() -> None:
    whole = passing("primary_backup", operations=30)
    watched = run(msgspec.structs.replace(whole.test, stop_on_violation=True))
    assert whole.history == watched.history
    assert (whole.record.grade, whole.record.event_log) == ("valid", watched.record.event_log)


def test_the_run_has_a_name_and_a_command_of_its_own() -> None:
    whole, stopped = (Test("primary_backup", seed=3, stop_on_violation=stops) for stops in (False, True))
    assert run_id(whole) != run_id(stopped)
    assert command(stopped) == command(whole) + " --stop-on-violation"


def test_a_workload_without_a_streaming_checker_is_rejected() -> None:
    with pytest.raises(UsageError, match="these checkers need the whole history: echo"):
        run(Test(system="ping_pong", workload="ping", seed=1, stop_on_violation=True))


@pytest.mark.slow
@pytest.mark.sample
def test_one_read_does_not_show_that_a_write_is_lost() -> None:
    requests = [Request("write", "x", 41, at="100ms"), Request("read", "x", at="1s"), Request("read", "x", at="1.1s")]
    kill = Fault(family="kill", at="300ms", lasts="100ms")
    test = Test("erasing_services:misreading", seed=1, clients=1, requests=requests, schedule=[kill])
    whole, stopped = run(test), run(msgspec.structs.replace(test, stop_on_violation=True))
    assert whole.verdicts[0].evidence[0].anomaly == "lost write"
    assert stopped.verdicts[0].evidence[0].anomaly == "stale read or lost write"
    assert stopped.verdicts[0].evidence[0].anomaly in stopped.record.sentence
    assert "c0 read x = null" in stopped.explain()
