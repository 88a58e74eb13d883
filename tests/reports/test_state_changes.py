"""State changes in words."""

import pytest

from splitbrain.reports.story.state_changes import briefly, describe, lost_in_restart
from splitbrain.reports.story.steps import ABSENT, Change, FieldTuple, Step


def entry(version: int, text: str) -> FieldTuple:
    return FieldTuple((text, version), ("text", "version"))


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (Change(("token",), 0, 2), "sets token from 0 to 2"),
        (Change(("data", "{x}"), ABSENT, "a"), 'sets data.{x} to "a"'),
        (Change(("log", 3), 7, ABSENT), "drops log[3] (was 7)"),
        (Change(("values",), frozenset({1, 3, 6, 9}), frozenset({1})), "drops 3, 6, 9 from values"),
        (Change(("vector",), (1, 0), (1, 1)), "sets vector from [1, 0] to [1, 1]"),
        (Change(("log",), (), (4, 5), added=True), "adds 4, 5 to log"),
        (Change(("blob",), "a" * 99, "b"), "changes blob"),
        (Change(("x",), ABSENT, entry(1, "a" * 99)), "sets x to (version 1, …)"),
        (Change(("x",), entry(1, "a" * 99), entry(2, "b" * 99)), "sets x from (version 1, …) to (version 2, …)"),
    ],
)
def test_a_change_in_words(change: Change, words: str) -> None:
    assert briefly(change) == words


def test_a_restart_loses_only_what_does_not_come_back() -> None:
    memory = (Change(("term",), 3, ABSENT), Change(("vote",), "s2", ABSENT))
    back = (Change(("term",), ABSENT, 3), Change(("vote",), ABSENT, None))
    lost = lost_in_restart(Step(0, 0, "kill", "s1", changes=memory), Step(1, 1, "start", "s1", changes=back))
    assert list(map(briefly, lost)) == ['sets vote from "s2" to null']


def test_descriptions_hold_no_addresses() -> None:
    assert describe((object(), repr(object()))) == '[<object object>, "<object object>"]'
