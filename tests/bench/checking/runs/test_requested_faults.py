"""A requested fault hits the servers that its selector names, or the run reports that it did not."""

import pytest
from msgspec.structs import replace

from splitbrain import Fault, Trigger, run

FIRST = Fault(unit=0, family="pause", on="s1,s2", at="100ms", lasts="500ms")


def triggered_at(node: str, **options):
    trigger = Trigger(moment="sync_done", node=node, follows=0, after="1s")
    second = Fault(unit=1, family="pause", on="trigger", at=trigger, lasts="100ms")
    return run("raft", faults=[FIRST, second], time="2s", **options).record


def test_a_role_selects_the_servers_that_report_it():
    assert triggered_at("role:leader").effects[1].targets == triggered_at("primaries").effects[1].targets != ()


def test_rest_selects_among_the_targets_of_its_fault():
    assert triggered_at("rest:0").effects[1].targets in (("s1",), ("s2",))


@pytest.mark.parametrize(
    ("fault", "code"),
    [
        ({"on": "trigger", "at": Trigger(moment="sync_done", node="role:misspelled")}, "fault-never-fired"),
        ({"on": "s1", "at": "1h"}, "fault-never-fired"),
        ({"on": "all", "at": "1s", "family": "crash"}, "fault-weakened"),
    ],
)
def test_a_missed_fault_is_a_warning_and_a_caveat(fault, code):
    missed = Fault(**{"unit": 1, "family": "pause", "lasts": "100ms", **fault})
    record = run("raft", faults=[FIRST, missed], time="2s").record
    (caveat,) = (each for each in record.caveats if each.code == code)
    assert caveat.text in record.warnings


@pytest.mark.parametrize(
    ("on", "at", "is_random"),
    [
        ("role:misspelled", "1s", True),
        ("leader", "1ms", True),
        ("s1,s2 > leader", "1ms", True),
        ("leader", "1s", False),
    ],
)
def test_a_selector_that_matches_no_server_is_a_caveat(on, at, is_random):
    delay = Fault(family="messages.delay", on=on, at=at, lasts="1s", rate=1, delay="5ms")
    record = run("raft", faults=[replace(FIRST, lasts="10ms"), replace(delay, unit=1)], time="2s").record
    assert record.grade == "valid"
    assert ("random-target" in {caveat.code for caveat in record.caveats}) == is_random


@pytest.mark.slow
def test_a_named_fault_type_gets_a_warning_exactly_if_it_never_fired():
    seen = set()
    for seed in range(20):
        record = run("exactly_once", faults="partition,pause", operations=2, seed=seed).record
        has_all = {each.family for each in record.effects if each.started is not None} >= {"partition", "pause"}
        assert any("never fired" in text for text in record.warnings) != has_all
        seen.add(has_all)
    assert seen == {True, False}


@pytest.mark.parametrize("pattern", ["moving", "leaders", "replies", "late", "kinds", "between-writes", "away"])
def test_a_pattern_gets_a_warning_exactly_if_it_never_fired(pattern):
    record = run("raft", seed=1, faults=pattern).record
    assert any("never fired" in text for text in record.warnings) == (record.faults_begun == 0)


def test_another_fault_does_not_hide_a_pattern_that_never_fired():
    record = run("ping_pong", seed=1, faults="between-writes,partition").record  # It never writes to disk.
    assert any("--faults between-writes never fired" in text for text in record.warnings)
