"""Operations get the times that their workers took."""

from random import Random

from splitbrain import Completion, History, Invocation, check, register
from splitbrain.bench.runner.operation_times import narrowed


def test_a_stale_read_that_overlaps_the_write_only_for_the_bench_is_found():
    events = [
        Invocation(operation=0, process=0, f="write", input=1, time=0),
        Invocation(operation=1, process=1, f="read", time=1),
        Completion(operation=1, process=1, outcome="ok", time=9),
        Completion(operation=0, process=0, outcome="ok", time=10),
    ]
    verdicts = [
        check(History.from_events(narrowed(events, spans)), register()).validity
        for spans in ({}, {0: (2, 6), 1: (5, 7)}, {0: (2, 4), 1: (5, 7)})
    ]
    assert verdicts == ["valid", "valid", "invalid"]


def test_an_operation_contains_its_span_and_keeps_its_number():
    random = Random(1)
    for _ in range(200):
        events, spans = [], {}
        for number in range(6):
            start, end = sorted(random.choices(range(number, 12), k=2))
            answered = random.random() < 0.8
            completed = random.randint(end if answered else number, 14)
            events.append(Invocation(operation=number, process=number, f="write", input=number, time=number))
            events.append(
                Completion(operation=number, process=number, outcome="ok" if answered else "info", time=completed)
            )
            if answered or random.random() < 0.5:
                spans[number] = start, end
        events.sort(key=lambda event: event.time)
        for each in History.from_events(narrowed(events, spans)).operations:
            assert each.input == each.index
            if each.outcome == "ok":
                assert each.index <= each.invoked <= spans[each.index][0] <= spans[each.index][1] == each.completed
