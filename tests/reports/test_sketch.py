"""The story of a violation where no messages are known."""

import pytest
from samples.handmade import MS, Step, build, judge

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.data_types.queues import total_queue
from splitbrain.histories.event import NemesisEvent
from splitbrain.reports.server_record import RoleSpan, ServerRecord
from splitbrain.reports.story.sketch import sketch, sketch_of_unserved


@pytest.mark.parametrize("family", ["kill", "power"])
@pytest.mark.parametrize("last", [(0, "drain", None, (), "ok", 8, 9), (0, "dequeue", None, None, "ok", 8, 9)])
def test_a_lost_element_of_a_queue_is_followed_through_the_fault_to_the_empty_queue(family: str, last: Step) -> None:
    fault = [
        NemesisEvent(what=what, time=time * MS, unit=0, fault=family, targets=("s1",))
        for what, time in (("start", 3), ("stop", 5))
    ]
    history = build([(0, "enqueue", "a", None, "ok", 0, 1), last], nemesis=fault)
    story = sketch(history, [total_queue().check(history, Budget())], None)
    assert story is not None
    enqueued, hit, found_empty = story.sentences
    assert (enqueued.operation, found_empty.operation) == (0, 1)
    assert hit.marks[0].label == f"{family} s1"


def test_a_second_fault_of_the_same_server_is_told_as_such() -> None:
    faults = [
        NemesisEvent(what=what, time=(begins + time) * MS, unit=unit, fault="kill", targets=("s1",))
        for unit, begins in enumerate((2, 5))
        for what, time in (("start", 0), ("stop", 1))
    ]
    history = build([(0, "enqueue", "a", None, "ok", 0, 1), (0, "drain", None, (), "ok", 8, 9)], nemesis=faults)
    story = sketch(history, [total_queue().check(history, Budget())], None)
    assert story is not None
    assert [each.text for each in story.sentences[1:3]] == ["s1 is killed", "s1 is killed again"]


def test_a_role_that_may_have_changed_unnoticed_is_not_stated_as_a_fact() -> None:
    history = build([(0, "write", 7, None, "ok", 0, 1), (0, "read", None, None, "ok", 1000, 1001)])
    roles = (RoleSpan("n1", "follower", 0, 1200 * MS), RoleSpan("n1", "leader", 1200 * MS, 3000 * MS))
    servers = ServerRecord(names=("n1",), asked={0: "n1", 1: "n1"}, roles=roles, logs=())
    story = sketch(history, [judge(history, "stale read", [0, 1])], servers)
    assert story is not None
    write, read = story.sentences
    assert "at n1 (follower)" in write.text
    assert "at n1 (last seen as follower)" in read.text


def test_a_system_that_did_not_recover_is_told_by_the_server_that_refuses_and_its_last_fault() -> None:
    kills = [
        NemesisEvent(what=what, time=(2 * unit + time) * MS, unit=unit, fault="kill", targets=(server,))
        for unit, server in enumerate(("n2", "n2", "n1"))
        for what, time in (("start", 0), ("stop", 1))
    ]
    steps: list[Step] = [
        (0, "read", None, None, "fail", 1, 2),  # before the heal
        (0, "read", None, None, "fail", 10, 11),
        (1, "read", None, None, "fail", 12, 13),
        (0, "read", None, None, "ok", 14, 15),
        (1, "read", None, None, "fail", 16, 17),
    ]
    history = build(steps, nemesis=kills, error="no cluster")
    asked = {0: "n1", 1: "n1", 2: "n2", 3: "n1", 4: "n2"}
    story = sketch_of_unserved(history, ServerRecord(names=("n1", "n2"), asked=asked, roles=(), logs=()), 10 * MS)
    assert story is not None
    assert [(each.time // MS, each.text) for each in story.sentences] == [
        (2, "n2 is killed"),
        (12, "process 1 reads x at n2, which refuses: no cluster"),
    ]
    assert story.note.startswith("From then on, 2 of 2 requests to n2 did not succeed.")
