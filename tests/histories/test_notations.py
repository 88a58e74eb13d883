"""Histories in notations that nobody has prepared for: verdicts on them are right, or there is a question."""

from collections import Counter

import pytest
from notation_texts import CONTAINERS
from notations import judged, written
from object_histories import OBJECTS, Call, is_linearizable

FILES = 250


@pytest.mark.parametrize(("held_back", "wrong", "right"), [(False, 0, 225), (True, 0, 150)])
def test_verdicts(held_back: bool, wrong: int, right: int) -> None:
    """At most so many verdicts are wrong, and at least so many right."""
    results = Counter(each.result for each in judged(written(f"ci.{number}", held_back) for number in range(FILES)))
    assert results["wrong"] <= wrong
    assert results["right"] >= right


def test_notations_differ_and_repeat() -> None:
    """The same seed writes the same file; all objects and containers occur, with valid histories and invalid ones."""
    files = [written(f"ci.{number}") for number in range(600)]
    assert files[:50] == [written(f"ci.{number}") for number in range(50)]
    elements = {element for each in files for element in each.elements}
    assert elements >= {f"model={name}" for name in OBJECTS} | {f"container={name}" for name in CONTAINERS}
    assert 240 < sum(each.valid for each in files) < 360


def test_what_is_right() -> None:
    """A stale read is none where the write may still be under way."""
    write = Call(0, "write", None, 1, called=1, returned=4)
    again = Call(0, "write", None, 2, called=5, returned=8)
    assert is_linearizable("register", [write, again, Call(1, "read", None, None, 1, called=6, returned=9)])
    assert not is_linearizable("register", [write, again, Call(1, "read", None, None, 1, called=9, returned=10)])
