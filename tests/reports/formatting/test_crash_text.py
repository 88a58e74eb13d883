import pytest

from splitbrain.reports.formatting.crash_text import with_fatal_line
from splitbrain.reports.model.causes import in_cause_wording
from splitbrain.reports.model.violation import Violation
from splitbrain.reports.terminal.verbose import violation_lines

ENDING = "n1 exited unexpectedly, with code 1: "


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
    assert with_fatal_line(ENDING + " | ".join(lines), lines) == ENDING + lines[fatal]


@pytest.mark.parametrize(
    ("current", "released"),
    [
        ("n1 exited unexpectedly at 1.500 s, with code 3: full", "n1 ended by itself at 1.500 s, with code 3: full"),
        (
            "n1 exited unexpectedly with code 3 before it responded to init: x exited unexpectedly with code 1",
            "n1 ended by itself with code 3 before it had answered init: x exited unexpectedly with code 1",
        ),
        ("n1 is in a restart loop: no module", "n1 ends again and again: no module"),
        ("it did not respond. It listens at no port", "it gave no answer. It listens at no port"),
        ("s1: OSError: the child exited unexpectedly", "s1: OSError: the child exited unexpectedly"),
    ],
)
def test_causes_keep_their_wording(current, released):
    assert in_cause_wording(current) == released


def test_a_traceback_keeps_its_lines():
    lines = ['File "a.py", line 7', "seek(n)", "OSError: invalid"]
    crash = Violation(kind="crash", found_by="crash", sentence=ENDING + " | ".join(lines), log=tuple(lines))
    assert [each.text.strip() for each in violation_lines(crash)][1:] == lines
