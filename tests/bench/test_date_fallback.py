"""A stored test still runs after its server's certificate has been renewed."""

from types import SimpleNamespace

import pytest

from splitbrain import Test, UsageError
from splitbrain.bench.date_fallback import with_date_fallback

STORED, PRESENT = "2030-01-01", "2030-06-01"


def outcome(succeeded, found_by=()):
    record = SimpleNamespace(tested=SimpleNamespace(succeeded=succeeded))
    return SimpleNamespace(found_by=found_by, was_stopped=False, record=record)


@pytest.mark.parametrize(
    ("first", "expected"),
    [
        (UsageError("the warm-up failed"), [STORED, PRESENT]),
        (outcome(0), [STORED, PRESENT]),
        (outcome(0, ("crash",)), [STORED]),
        (outcome(3), [STORED]),
    ],
)
def test_the_present_date_is_tried_only_if_the_stored_one_tests_nothing(first, expected, monkeypatch):
    monkeypatch.setenv("SPLITBRAIN_DATE", PRESENT)
    dates, notes = [], []

    def run(test):
        dates.append(test.date)
        if test.date == STORED and isinstance(first, Exception):
            raise first
        return first

    with_date_fallback(run, Test("ping_pong", date=STORED), notes.append)
    assert dates == expected
    assert len(notes) == len(expected) - 1
