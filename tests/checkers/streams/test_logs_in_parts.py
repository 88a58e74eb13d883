"""Logs whose polls may answer a part: what is lost there, and what is only not there yet."""

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.streams.logs import log
from splitbrain.checkers.streams.logs_in_parts import log_in_parts
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value


def validity(checker: Checker, *calls: tuple[str, Value, Value]) -> Validity:
    """The verdict on operations (f, input, output) on one log, one after the other."""
    return validity_of_calls(checker, *((f, "x", value, output) for f, value, output in calls))


def validity_of_calls(checker: Checker, *calls: tuple[str, Value, Value, Value]) -> Validity:
    """The verdict on operations (f, key, input, output), one after the other."""
    events: list[Event] = []
    for number, (f, key, value, output) in enumerate(calls):
        events.append(Invocation(operation=number, process=0, f=f, key=key, input=value, time=10 * number))
        events.append(Completion(operation=number, process=0, outcome="ok", output=output, time=10 * number + 5))
    return checker.check(History.from_events(events), Budget()).validity


SENT = (("send", 7, 0), ("send", 8, 1), ("send", 9, 2))
POLL_ALL = ("poll", 0, ((0, 7), (1, 8), (2, 9)))


def test_a_poll_may_end_early_only_where_parts_are_allowed() -> None:
    for output in ((), ((0, 7),), ((0, 7), (1, 8))):
        assert validity(log_in_parts, *SENT, ("poll", 0, output)) is Validity.UNKNOWN
        assert validity(log_in_parts, *SENT, ("poll", 0, output), POLL_ALL) is Validity.VALID
        assert validity(log, *SENT, ("poll", 0, output)) is Validity.INVALID


def test_a_message_skipped_by_a_poll_is_lost() -> None:
    for output in (((0, 7), (2, 9)), ((1, 8),)):
        assert validity(log_in_parts, *SENT, ("poll", 0, output)) is Validity.INVALID


def test_offsets_must_be_unique() -> None:
    assert validity(log_in_parts, ("send", 7, 0), ("send", 8, 0), ("poll", 0, ())) is Validity.INVALID


def test_commits_may_go_back_only_where_parts_are_allowed() -> None:
    calls = (("commit", 5, None), ("commit", 3, None), ("committed", None, 3), ("send", 7, 0), ("poll", 0, ((0, 7),)))
    assert validity(log_in_parts, *calls) is Validity.VALID
    assert validity(log, *calls) is Validity.INVALID


def test_operations_on_several_logs_count_for_each_of_them() -> None:
    """The log y loses a message, though x has one at its offset."""
    sent = (("send", "x", 7, 0), ("send", "y", 8, 0), ("send", "y", 9, 1))

    def judge(y: Value) -> Validity:
        both = ("poll", None, (("x", 0), ("y", 0)), (("x", ((0, 7),)), ("y", y)))
        return validity_of_calls(log_in_parts, *sent, both, ("commit", None, (("x", 0), ("y", 1)), None))

    assert judge(((0, 8), (1, 9))) is Validity.VALID
    assert judge(((1, 9),)) is Validity.INVALID
    assert (
        validity_of_calls(log_in_parts, *sent, ("committed", None, ("x", "y"), (("x", 0), ("y", 5))))
        is Validity.INVALID
    )
