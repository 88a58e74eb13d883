"""An exit's message quotes its cause, and the failure groups of earlier releases still match."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from splitbrain.bench.campaign.grouping.signature import FailureSignature, is_known
from splitbrain.bench.runtimes.adapters.log_summary import last_log_lines
from splitbrain.bench.runtimes.crashes.crash import error_and_tail_lines, origin_of_exit
from splitbrain.reports.formatting.crash_text import quoted_log, with_fatal_line
from splitbrain.reports.model.failure import Failure, failure_of_crash
from splitbrain.reports.model.record import Crash

ERLANG = {path.stem: path.read_text() for path in sorted(Path(__file__).with_name("captured_exits").iterdir())}
SHUTDOWN = "".join(f"INFO stopping the worker of shard {number}, and closing its files\n" for number in range(20))
TRACEBACK = 'Traceback (most recent call last):\n  File "/app/kv.py", line 4, in load\n    assert ok\nAssertionError\n'


@pytest.fixture
def exit_with(tmp_path):
    def exit_with(text: str, quote=last_log_lines) -> Failure:
        log = tmp_path / "n1.log"
        log.write_text(text)
        lines = quote(SimpleNamespace(log=log, log_start_offset=0, framework=None))
        sentence = f"n1 exited unexpectedly, with code 1: {quoted_log(lines)}"
        summary, origin = with_fatal_line(sentence, lines), origin_of_exit(1, log)
        return failure_of_crash(Crash(node="n1", sentence=sentence, time=0, origin=origin, summary=summary, log=lines))

    return exit_with


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        (f"FATAL the log is torn\nFATAL shutting down\n{SHUTDOWN}", "FATAL the log is torn"),
        (f"ERROR slow disk\nFATAL the log is torn\n{SHUTDOWN}", "FATAL the log is torn"),
        (f'level=error msg="no address"\n{SHUTDOWN}', 'level=error msg="no address"'),
        ("FATAL: the database system is starting up\nPANIC: no checkpoint\n", "PANIC: no checkpoint"),
        (f"FATAL no such user\n{SHUTDOWN * 5}bye\n", "bye"),
        (f"FATAL no such user\n{SHUTDOWN}{TRACEBACK}", "AssertionError"),
        (ERLANG["erlang25-segment"], "{corrupt_segment,17}}}}})"),
    ],
    ids=["first", "fatal", "error", "panic", "survived", "traceback", "erlang"],
)
def test_the_summary_ends_with_the_cause(text, cause, exit_with):
    failure = exit_with(text)
    assert failure.source.summary.endswith(cause)
    assert cause in failure.source.sentence
    assert failure.cause == exit_with(text, lambda server: error_and_tail_lines(server.log)).cause


def test_erlang_crashes_are_grouped_by_their_reason(exit_with):
    assert len({exit_with(text).origin for text in ERLANG.values()}) == len(ERLANG)
    segment = ERLANG["erlang25-segment"]
    assert exit_with(segment).origin == exit_with(segment.replace("17", "4")).origin


@pytest.mark.parametrize("name", ERLANG)
def test_a_pattern_for_its_exit_code_matches_an_erlang_crash(name, exit_with):
    failure = exit_with(ERLANG[name])
    signature = FailureSignature("kv", None, failure.origin)
    assert is_known(signature, failure.name, ["kv"], ["crash: exit code 1*"])


def test_a_fatal_record_after_a_handled_exception_is_quoted(exit_with):
    failure = exit_with(f"{TRACEBACK}CRITICAL the log is torn\n" + "INFO stopping\n" * 5)
    assert "CRITICAL the log is torn" in failure.source.sentence
