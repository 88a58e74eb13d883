"""The known bugs name tests that exist, and each symptom tells its bug from other failures."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import old_pysyncobj
import pytest
import symptoms
from bug_catalogue import benchmark, home_of
from store_clients import site_of

from splitbrain import Budget, History, Operation, Test
from splitbrain.bench.definition import catalogue
from splitbrain.bench.pipeline.preparation import families
from splitbrain.bench.setup.setup import setup_of
from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.schedule_file import load_schedule
from splitbrain.support.units import SECOND
from splitbrain.systems.database import programs_of
from splitbrain.systems.external.pysyncobj.connection import CLIENT_PORT

KNOWN = benchmark()
BUG = next(bug for bug in KNOWN.bugs if bug.server == "etcd 3.5.1")
SERVER = KNOWN.servers[BUG.server]


def test_the_old_pysyncobj_gets_only_the_arguments_of_its_program():
    site = replace(site_of(), binaries={"python3": "/old/python3"})
    [command] = old_pysyncobj.OtherPython().commands(site)
    assert command[:4] == ["/old/python3", str(old_pysyncobj.PROGRAM), site.address, str(CLIENT_PORT)]


@pytest.mark.slow
@pytest.mark.parametrize("bug", KNOWN.bugs, ids=lambda bug: bug.name)
def test_bug_definitions_have_valid_references(bug):
    server = KNOWN.servers[bug.server]
    if server.program == "weed":
        pytest.importorskip("botocore")
    test = Test(server.tested, seed=1, network="loopback", **bug.test)
    setup = setup_of(test)
    assert {server.program, *server.beside} <= programs_of(setup.system.database).keys()
    assert not test.schedule
    assert families(setup)
    assert bug.test.keys() <= {"workload", "options", "servers", "keys", "faults"}
    assert callable(getattr(symptoms, bug.symptom))


@pytest.mark.slow
@pytest.mark.parametrize("bug", KNOWN.bugs, ids=lambda bug: bug.name)
def test_a_bug_has_a_valid_reproduction_or_a_reason(bug, tmp_path):
    assert bool(bug.reproduction) != bool(bug.unreproduced)
    if KNOWN.servers[bug.server].program == "weed":
        pytest.importorskip("botocore")
    if bug.reproduction:
        assert "seed" not in bug.reproduction
        test = KNOWN.test_of(bug, tmp_path, **bug.reproduction_arguments())
        assert test.plan or test.faults == "none" or load_schedule(Path(test.faults))


def install(folder, version):
    """A program in place of the server, which only prints its version."""
    program = home_of(BUG.server, folder) / SERVER.path
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\necho etcd Version: {version}\n")
    program.chmod(0o755)


def test_a_missing_server_and_another_version_are_refused(tmp_path):
    with pytest.raises(UsageError, match=r"is missing.*pip install"):
        SERVER.require(home_of(BUG.server, tmp_path))
    install(tmp_path, "3.5.16")
    with pytest.raises(UsageError, match=r"version as 'etcd Version: 3.5.16'.*pip install"):
        SERVER.require(home_of(BUG.server, tmp_path))


def invalid_run(workload, *rows, fault=("kill", 0, 0), found_by=()):
    """An invalid run. A row has the seconds of the call and the return, then `f`, the key, the input and the output."""
    operations = [
        Operation(
            **dict(zip(("f", "key", "input", "output"), rest, strict=True)),
            index=index,
            process=index,
            outcome="ok",
            call=call,
            return_=return_,
            invoked=call * SECOND,
            completed=return_ * SECOND,
        )
        for index, (call, return_, *rest) in enumerate(rows)
    ]
    history = History(operations)
    verdicts = [checker.check(history, Budget()) for checker in catalogue.workload(workload).checkers]
    assert "invalid" in [verdict.validity for verdict in verdicts]
    family, began, ended = fault
    effect = Effect(unit=0, family=family, started=began * SECOND, stopped=ended * SECOND)
    record = SimpleNamespace(effects=[effect], ended_at=1000 * SECOND)
    return SimpleNamespace(history=history, verdicts=verdicts, record=record, found_by=found_by)


def test_a_stale_read_needs_a_server_that_missed_the_write():
    rows = (1, 2, "write", "x", 1, None), (5, 6, "write", "x", 2, None), (7, 8, "read", "x", None, 1)
    later = 20, 21, "read", "x", None, 2
    assert symptoms.stale_read(invalid_run("register", *rows, later, fault=("pause", 4, 7)))
    assert not symptoms.stale_read(invalid_run("register", *rows, later, fault=("pause", 10, 12)))
    assert not symptoms.stale_read(
        invalid_run("register", *rows, later, fault=("pause", 4, 7), found_by=["convergence"])
    )
    assert not symptoms.stale_read(invalid_run("register", *rows, fault=("pause", 4, 7)))  # a lost write


def test_a_condition_that_is_not_atomic_needs_writes_that_overlap():
    first, swap = (1, 2, "write", "x", 1, None), (3, 6, "cas", "x", (1, 2), True)
    assert symptoms.condition_not_atomic(invalid_run("register", first, swap, (4, 8, "cas", "x", (1, 3), True)))
    assert not symptoms.condition_not_atomic(invalid_run("register", first, swap, (7, 8, "cas", "x", (1, 3), True)))


@pytest.mark.parametrize(("compacted", "is_the_bug"), [(2, True), (1, False)])
def test_a_missed_deletion_needs_a_compaction_at_its_revision(compacted, is_the_bug):
    changes = (1, 2, "put", "x", 1, 1), (3, 4, "delete", "x", None, 2), (5, 6, "put", "x", 2, 3)
    compaction, watch = (7, 8, "compact", None, compacted, None), (9, 10, "watch", None, 2, ((3, "x", 2),))
    assert symptoms.compacted_deletion(invalid_run("watch", *changes, compaction, watch)) is is_the_bug


def test_a_lost_element_needs_its_fault():
    rows = (1, 2, "add", None, 1, None), (10, 11, "add", None, 2, None), (200, 201, "read", None, None, (1,))
    assert symptoms.lost_in_crash(invalid_run("set", *rows, fault=("kill", 11, 12)))
    assert symptoms.lost_in_crash(invalid_run("set", *rows, fault=("power", 11, 12)))
    assert not symptoms.lost_in_crash(invalid_run("set", *rows, fault=("kill", 30, 31)))
    assert symptoms.lost_in_power_failure(invalid_run("set", *rows, fault=("power", 30, 31)))
    assert not symptoms.lost_in_power_failure(invalid_run("set", *rows, fault=("kill", 30, 31)))


def transaction(call, return_, *steps):
    requested = tuple((f, key, None if f == "r" else value) for f, key, value in steps)
    return call, return_, "txn", None, requested, steps


@pytest.mark.parametrize(("read", "is_the_bug"), [(None, True), ((1,), False)])
def test_a_write_skew_needs_a_row_that_was_not_found(read, is_the_bug):
    inserts = [transaction(1, 2, ("append", 0, 1), ("append", 1, 1))] if read else []
    skew = transaction(3, 5, ("r", 0, read), ("append", 1, 2)), transaction(4, 6, ("r", 1, read), ("append", 0, 2))
    last = transaction(7, 8, *(("r", key, (*(read or ()), 2)) for key in (0, 1)))
    assert symptoms.missed_insert(invalid_run("append", *inserts, *skew, last)) is is_the_bug
