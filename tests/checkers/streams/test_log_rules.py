"""The rules that hold whether polls return all messages or only some."""

import pytest
from samples.sequences import in_sequence, op, result_of

from splitbrain.checkers.streams.logs import log
from splitbrain.checkers.streams.logs_in_parts import log_in_parts

SENT = [op("send", 7, 0), op("send", 8, 1)]
TIMED_OUT = op("send", 7, outcome="info", process=1)


def poll(start, *entries):
    return op("poll", start, entries)


@pytest.mark.parametrize("checker", [log, log_in_parts])
@pytest.mark.parametrize(
    ("operations", "expected"),
    [
        pytest.param([*SENT, poll(0, (1, 8), (0, 7))], "invalid", id="reversed"),
        pytest.param([*SENT, poll(1, (0, 7), (1, 8))], "invalid", id="before the start"),
        pytest.param([TIMED_OUT, SENT[1], poll(0, (1, 8)), poll(0, (0, 7), (1, 8))], "invalid", id="gap filled later"),
        pytest.param([TIMED_OUT, op("send", 7, outcome="fail"), poll(0, (0, 7))], "valid", id="failed retry"),
        pytest.param([TIMED_OUT, op("send", 7, 1), poll(0, (0, 7), (1, 7))], "unknown", id="appended retry"),
        pytest.param([TIMED_OUT, SENT[1], SENT[0], poll(0, (0, 7), (1, 8))], "unknown", id="deduplicated retry"),
        pytest.param([TIMED_OUT, *SENT, poll(0, (1, 8))], "invalid", id="lost retry"),
        pytest.param([*SENT, poll(1, (1, 8))], "unknown", id="unread message"),
    ],
)
def test_both_checkers_agree(checker, operations, expected):
    assert result_of(checker, in_sequence(*operations)) == expected
