"""The parts of a report describe a violation with the same operations."""

from msgspec.structs import replace
from samples.handmade import Step, build, record

from splitbrain import check
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import Size
from splitbrain.reports.model.violation import Violation
from splitbrain.reports.terminal.brief import shrinking_line

MISSED_WRITES: list[Step] = [
    *((0, "write", value, None, "ok", 10 * value, 10 * value + 5) for value in (1, 2, 3, 4)),
    (1, "read", None, 1, "ok", 100, 110),
]


def violation_in(steps: list[Step]) -> Violation:
    history = build(steps)
    violation = CheckedRun(record(grade="invalid"), history, [check(history, "register")]).violation
    assert violation is not None
    return violation


def test_the_sentence_cites_the_write_of_the_expected_value() -> None:
    violation = violation_in(MISSED_WRITES)
    assert violation.allowed == ("4",)
    assert "write of 4" in violation.sentence


def test_an_inverted_read_contradicts_the_read_of_the_new_value() -> None:
    violation = violation_in(
        [
            (4, "write", 2, None, "ok", 206, 657),
            (3, "read", None, 3, "ok", 210, 638),
            (1, "read", None, 2, "ok", 220, 225),
            (1, "write", 3, None, "ok", 240, 796),
            (4, "read", None, 2, "ok", 658, 661),
        ]
    )
    assert (violation.operation, violation.contradicts) == (4, 1)


def test_both_keys_are_named_if_shrinking_changes_the_key() -> None:
    original = violation_in(MISSED_WRITES)
    sizes = Size(2, 1, 3), Size(9, 1, 3)
    assert shrinking_line(*sizes, original, original).text == "  Shrunk from 9 operations to 2"
    assert shrinking_line(Size(2, 1, 1), Size(9, 1, 3), original, original).text.endswith("; 2 servers removed")
    assert shrinking_line(*sizes, replace(original, key="y"), original).text.endswith("original run failed on key x")


def test_a_count_that_shrinking_did_not_change_is_omitted() -> None:
    violation = violation_in(MISSED_WRITES)
    assert shrinking_line(Size(57, 1, 3), Size(57, 2, 3), violation, violation).text == "  Shrunk from 2 faults to 1"
