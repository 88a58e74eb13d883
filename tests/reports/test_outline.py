"""The story of a violation where no messages are known."""

import pytest
from samples.handmade import MS, Step, build

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.data_types.queues import total_queue
from splitbrain.histories.event import NemesisEvent
from splitbrain.reports.story.outline import outline


@pytest.mark.parametrize("family", ["kill", "power"])
@pytest.mark.parametrize("last", [(0, "drain", None, (), "ok", 8, 9), (0, "dequeue", None, None, "ok", 8, 9)])
def test_a_lost_element_of_a_queue_is_followed_through_the_fault_to_the_empty_queue(family: str, last: Step) -> None:
    fault = [
        NemesisEvent(what=what, time=time * MS, unit=0, fault=family, targets=("s1",))
        for what, time in (("start", 3), ("stop", 5))
    ]
    history = build([(0, "enqueue", "a", None, "ok", 0, 1), last], nemesis=fault)
    story = outline(history, [total_queue().check(history, Budget())], None)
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
    story = outline(history, [total_queue().check(history, Budget())], None)
    assert story is not None
    assert [each.text for each in story.sentences[1:3]] == ["s1 is killed", "s1 is killed again"]
