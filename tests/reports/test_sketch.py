"""The story of a violation where no messages are known."""

from dataclasses import replace as changed

import pytest
from msgspec.structs import replace
from samples.handmade import MS, Step, build, judge, record

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.data_types.queues import total_queue
from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.operation import Outcome
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.judged_run import JudgedRun
from splitbrain.reports.page import render
from splitbrain.reports.picture import picture_of
from splitbrain.reports.server_record import RoleSpan, ServerRecord
from splitbrain.reports.story.contacts import Contacts
from splitbrain.reports.story.ending import ended
from splitbrain.reports.story.fault_steps import hits_of
from splitbrain.reports.story.sketch import draft_of_evidence, sketch, sketch_of_unserved
from splitbrain.reports.story.transfer import Transfer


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
    enqueued, hit, restart, found_empty = story.sentences
    assert (enqueued.operation, found_empty.operation) == (0, 1)
    assert hit.marks[0].label == f"{family} s1"
    assert (restart.time, restart.text) == (5 * MS, "s1 starts again")


def test_a_second_fault_of_the_same_server_is_told_as_such() -> None:
    faults = [
        NemesisEvent(what=what, time=(begins + time) * MS, unit=unit, fault="kill", targets=("s1",))
        for unit, begins in enumerate((2, 5))
        for what, time in (("start", 0), ("stop", 1))
    ]
    history = build([(0, "enqueue", "a", None, "ok", 0, 1), (0, "drain", None, (), "ok", 8, 9)], nemesis=faults)
    story = sketch(history, [total_queue().check(history, Budget())], None)
    assert story is not None
    assert [each.text for each in story.sentences[1:4]] == ["s1 is killed", "s1 starts again", "s1 is killed again"]


@pytest.mark.parametrize(
    ("first", "then", "told"),
    [("leader", "follower", "at n1 (last seen as leader),"), ("follower", "leader", "at n1,")],
)
def test_a_role_that_may_have_changed_unnoticed_is_not_stated_as_a_fact(first: str, then: str, told: str) -> None:
    history = build([(0, "write", 7, None, "ok", 0, 1), (0, "read", None, None, "ok", 1000, 1001)])
    roles = (RoleSpan("n1", first, 0, 1200 * MS), RoleSpan("n1", then, 1200 * MS, 3000 * MS))
    servers = ServerRecord(names=("n1",), asked={0: "n1", 1: "n1"}, roles=roles, logs=())
    story = sketch(history, [judge(history, "stale read", [0, 1])], servers)
    assert story is not None
    write, read = story.sentences
    assert f"at n1 ({first})" in write.text
    assert told in read.text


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
        (3, "n2 starts again"),
        (12, "process 1 reads x at n2, which refuses: no cluster"),
    ]
    assert "From then on, 2 of 2 requests to n2 did not succeed." in story.note


def during(family: str, start: int, stop: int, *targets: str, unit: int = 0, detail: str = "") -> list[NemesisEvent]:
    begin = NemesisEvent(what="start", time=start * MS, unit=unit, fault=family, targets=targets, detail=detail or None)
    return [begin, NemesisEvent(what="stop", time=stop * MS, unit=unit, fault=family)]


def transfer(src: str, dst: str, time: int) -> Transfer:
    return Transfer(1, src, 7000, src, dst, 10, time * MS, time * MS, False)


STALE: list[Step] = [
    (0, "write", 1, None, "ok", 100, 101),
    (1, "write", 2, None, "ok", 2500, 2501),
    (2, "read", None, 1, "ok", 2900, 3010),
]
WAKING = ServerRecord(
    names=("n1", "n2", "n3"),
    asked={0: "n2", 1: "n1", 2: "n2"},
    roles=(
        RoleSpan("n2", "leader", 0, 1000 * MS),
        RoleSpan("n1", "leader", 2000 * MS, 9000 * MS),
        RoleSpan("n2", "leader", 3000 * MS, 3400 * MS),
    ),
    logs=(),
    unconfirmed=(2,),
)


def test_a_leader_that_wakes_up_is_not_elected_and_its_early_answer_is_a_step() -> None:
    history = build(STALE, nemesis=during("pause", 1000, 3000, "n2"))
    story = sketch(history, [judge(history, "stale read", [0, 1, 2])], WAKING)
    assert story is not None
    assert [each.text for each in story.sentences[1:]] == [
        "n2 (leader) is paused",
        "n1 reports that it is leader, after n2",
        "process 1 writes x = 2 at n1 (leader), which acknowledges it",
        "process 2 reads x at n2, and waits",
        "n2 continues, and still acts as leader",
        "process 2's read x ends with a reply from n2, which answers 1",
        "n2 answered process 2 sooner than it could have asked a majority",
    ]


def test_each_server_has_a_lane_and_the_wrong_answer_stands_at_its_server() -> None:
    history = build(STALE, nemesis=during("pause", 1000, 3000, "n2"))
    verdicts = [judge(history, "stale read", [0, 1, 2])]
    story = sketch(history, verdicts, WAKING)
    picture = picture_of(story, JudgedRun(record(), history, verdicts).violation, servers=WAKING.names)
    assert picture is not None
    assert [lane.name for lane in picture.lanes[3:]] == ["n1", "n2", "n3"]
    assert [(row.mark.label, row.label_at) for row in picture.rows if row.wrong] == [("1", 75.0)]


@pytest.mark.parametrize(("heard", "is_alone"), [(900, True), (2950, False)])
def test_an_answer_without_data_from_another_server_is_a_step(heard: int, is_alone: bool) -> None:
    history, servers = build(STALE), replace(WAKING, unconfirmed=())
    contacts = Contacts(servers.names, [transfer("n1", "n2", heard), transfer("c2", "n2", 2901)])
    story = draft_of_evidence(history, [judge(history, "stale read", [0, 1, 2])], servers, [], contacts)
    assert story is not None
    clue = "n2 answered process 2 on its own: nothing had arrived from another server for 2.11 s"
    assert (story.sentences[-1].text == clue) == is_alone


def test_the_torn_write_and_its_restart_are_told_among_many_faults() -> None:
    others = [each for n in range(1, 6) for each in during("partition", 2600 + 50 * n, 2640 + 50 * n, "n3", unit=n)]
    history = build(STALE, nemesis=[*during("power", 2510, 2600, "n1"), *others])
    torn = Effect(unit=0, family="power", detail="n1 (unsynced changes of n1/log (torn: 1 of 2 sectors) lost)")
    faults = hits_of(history, WAKING, [torn])
    draft = draft_of_evidence(history, [judge(history, "lost write", [0, 1, 2])], WAKING, faults)
    assert draft is not None
    told = "\n".join(ended(draft, faults).lines())
    assert "unsynced changes of n1/log (torn: 1 of 2 sectors).\n" in told
    assert ". n1 starts again.\n" in told
    assert told.endswith("The steps leave out 4 other faults of that time.")


@pytest.mark.parametrize(
    ("outcome", "error", "ending"),
    [
        ("fail", "timed out", "and gets no answer: timed out"),
        ("info", "no answer within 0.254832 s", "and gets no answer within 0.255 s"),
        ("fail", "no connection: refused", "and gets no connection: refused"),
        ("info", "leadership was lost", "and gets no definite answer: leadership was lost"),
    ],
)
def test_a_server_that_sends_nothing_does_not_refuse(outcome: Outcome, error: str, ending: str) -> None:
    cut = during("partition", 1, 5, "n2", detail="n2 | n1 n3 (isolate)")
    history = build([(0, "read", None, None, outcome, 10, 20)], nemesis=cut, error=error)
    story = sketch_of_unserved(history, replace(WAKING, roles=()), 10 * MS)
    assert story is not None
    _, heal, request = story.sentences
    assert heal.text == "The partition ends: n2 | n1 n3"
    assert request.text == f"process 0 reads x at n2, {ending}"
    assert [mark.node for mark in request.marks] == ["n2"]


@pytest.mark.parametrize(
    ("messages", "server"),
    [("c0>n2 n2>c0", "n2"), ("c0>n1 n1>c0 c0>n3 n3>c0", "n3"), ("c0>n1 c0>n2 n1>c0 n2>c0", ""), ("c1>n1", "")],
)
def test_the_connections_show_the_server_of_an_operation(messages: str, server: str) -> None:
    transfers = [transfer(*each.split(">"), time) for time, each in enumerate(messages.split(), 11)]
    (read,) = build([(0, "read", None, None, "ok", 10, 20)]).operations
    contacts = Contacts(WAKING.names, [transfer("c0", "n1", 9), *transfers])
    assert contacts.server_of(replace(read, node="c0")) == server


def test_the_page_shows_a_paused_leader_the_time_around_the_violation_and_how_to_shrink() -> None:
    history = build([*STALE, (0, "read", None, 2, "ok", 9000, 9001)], nemesis=during("pause", 1000, 3000, "n2"))
    page = render(record(findings=()), history, [judge(history, "stale read", [0, 1, 2])], WAKING, run_id="7ef4")
    assert page.count('<path class="paused leads"') == 3  # on the key, in the whole run, and around the violation
    assert "Around the violation" in page
    assert "Leaders: n2 (0.000–3.400 s), n1 (2.000–9.000 s)." in page
    assert "splitbrain shrink runs/7</code><button" in page  # the folder as in its command `replay`
    page = render(record(command="splitbrain run raft"), history, [], run_id="7ef4")
    assert 'splitbrain shrink <span class="run">7ef4</span></code><button' in page


def test_the_heading_of_a_valid_run_is_its_first_clause() -> None:
    sentence = "3 operations linearizable; errors: 182 × " + "long " * 50
    page = render(record(grade="valid", sentence=sentence, findings=()), build(STALE[:2]), [])
    assert "<h1>3 operations linearizable</h1>" in page
    assert "Errors: 182 × long" in page


def test_the_read_whose_thread_stood_is_told_although_no_evidence_has_it() -> None:
    writes = [(0, "write", 1, None, "ok", 0, 1), (0, "write", 2, None, "ok", 20, 21)]
    reads = [(1, "read", None, 1, "ok", 10, 41), (0, "read", None, 1, "ok", 50, 51)]
    history = build([writes[0], reads[0], writes[1], reads[1]], nemesis=during("stall", 11, 40, "n1"))
    faults = [changed(each, place="in `fill`") for each in hits_of(history)]
    draft = draft_of_evidence(history, [judge(history, "stale read", [0, 2, 3])], None, faults)
    assert [each.operation for each in ended(draft, faults).sentences] == [0, 1, None, 2, None, 1, 3]
