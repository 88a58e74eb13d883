import pytest

from splitbrain.reports.crash_text import with_fatal_line
from splitbrain.reports.summary import violation_lines
from splitbrain.reports.violation import Violation

ENDING = "n1 ended by itself, with code 1: "


@pytest.mark.parametrize(
    ("lines", "fatal"),
    [
        (["DEBUG loading", "FATAL bad checksum", "DEBUG closing"], 1),
        (["DEBUG loading", "terminate called after throwing an instance of 'X'", "what():  stoi"], 2),
        (["panic: bad index", "…", "main.error()"], 0),
        (["FATAL bad checksum", "ERROR flush failed"], 0),
        (["loading", "giving up"], 1),
        (["giving up"], 0),
    ],
)
def test_the_verdict_quotes_the_fatal_line(lines, fatal):
    assert with_fatal_line(ENDING + " | ".join(lines)) == ENDING + lines[fatal]


def test_a_traceback_keeps_its_lines():
    lines = ['File "a.py", line 7', "seek(n)", "OSError: invalid"]
    crash = Violation(kind="crash", found_by="crash", sentence=ENDING + " | ".join(lines))
    assert [each.text.strip() for each in violation_lines(crash)][1:] == lines
