"""A shrunk run keeps its failure's name, lists the faults that ran, and is never larger than the original."""

import pytest
from seed_search import first, seeds

from splitbrain import Fault, Request, Test, run
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking import shrinker
from splitbrain.bench.shrinking.attempts import ShrinkAttempts
from splitbrain.bench.shrinking.checkpoint import Checkpoint
from splitbrain.bench.shrinking.pinned_test import as_schedule
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.bench.shrinking.workers import Workers
from splitbrain.checkers.models.stale_or_lost import LOST, UNDECIDED
from splitbrain.reports.model.failure import anomaly_of

WRITE = Request("write", "x", 1, thread=0, at="500ms")
READ = Request("read", "x", thread=0, at="1500ms")
UPDATE = Request("cas", "x", (None, 2), thread=0, at="1600ms")
OTHER = Request("read", "y", thread=0, at="1700ms")


def failover(*requests, family="kill"):
    """The primary acknowledges a write that never reaches its backup, and stops."""
    schedule = [
        Fault(family="messages.loss", type="Forward", rate=1.0, at="490ms", lasts="100ms"),
        Fault(family=family, on="primaries", at="550ms", lasts="800ms"),
    ]
    options = {"seed": 1, "clients": 1, "time": "2s", "fail_on": "linearizable"}
    return Test("primary_backup", bug="no-backup-ack", schedule=schedule, requests=requests, **options)


def attempts_for(test):
    investigation = Investigation()
    investigation.subject = run(test)
    attempts = ShrinkAttempts(setup_of(investigation.subject.test), investigation, Workers(), Checkpoint())
    attempts.set_budget(10)
    return attempts


@pytest.mark.parametrize(
    ("original", "smaller", "name", "last"),
    [((WRITE, READ, UPDATE), (WRITE, READ), LOST, "cas"), ((WRITE, READ, OTHER), (WRITE, UPDATE), UNDECIDED, "read")],
)
def test_an_attempt_with_another_name_gets_the_request_that_restores_it(original, smaller, name, last):
    attempts = attempts_for(failover(*original))
    assert anomaly_of(attempts.original) == name != anomaly_of(run(failover(*smaller)))
    assert attempts.try_in_order([failover(*smaller)])
    assert [request.f for request in attempts.result.test.requests] == ["write", last]
    assert anomaly_of(run(attempts.result.test)) == name


def test_a_stale_read_does_not_replace_a_lost_write():
    """The old primary serves reads alone, but cannot complete an update."""
    servers = ("vs", "s2", "s3")
    links = [*(f"{other} > s1" for other in servers), *(f"s1 > {other}" for other in servers)]
    schedule = [Fault(family="partition", on=link, at="400ms", lasts="1600ms") for link in links]
    requests = (Request("read", "x", thread=0, at="300ms"), Request("write", "x", 1, thread=1, at="1s"), READ)
    options = {"bug": "reads-alone", "clients": 2, "time": "2s", "fail_on": "linearizable"}
    tests = seeds("primary_backup", schedule=schedule, requests=requests, **options)
    stale = first(tests, lambda result: anomaly_of(result) == UNDECIDED).test
    assert not attempts_for(failover(WRITE, READ, UPDATE, OTHER)).try_in_order([stale])


@pytest.mark.slow
@pytest.mark.long
def test_a_write_that_only_a_final_write_proves_lost_shrinks(cli, in_tmp_path):
    search = ("--fail-on", "linearizable", "--until-failure", "--seed", 9100000, "-j1")
    output = cli(
        "run", "primary_backup", "--bug", "no-view-ack", *search, "--shrink", "--shrink-time", "10m", expect=1
    ).output
    assert "INVALID  lost write" in output
    assert int(output.partition("operations to ")[2].partition(",")[0]) <= 4


def test_a_larger_run_is_not_a_result(monkeypatch):
    def grow(attempts):
        assert attempts.try_in_order([failover(WRITE, READ, OTHER)])

    monkeypatch.setattr(shrinker, "ordered_passes", lambda *_: [grow])
    reported = []
    assert shrink(run(failover(WRITE, READ)), on_result=reported.append).result is None
    assert reported == []


@pytest.mark.slow
def test_a_weakened_fault_is_written_as_it_ran():
    original = run(failover(WRITE, READ, family="disk.loss"))
    assert original.record.effects[1].family == "kill"
    source = regression_test_source(shrink(original).result)
    assert 'family="kill"' in source
    assert "disk.loss" not in source


def test_a_restart_in_the_first_microsecond_can_be_pinned():
    restart = Fault(unit=0, family="kill", on="s1", at=0, lasts=1000)
    assert run("raft", seed=1, operations=5, schedule=as_schedule([restart])).record.faults_begun == 1
