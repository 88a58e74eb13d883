"""Reports in logs. The files in captured/ are the output of small programs, named after their runtime and version."""

import re
import tracemalloc
from pathlib import Path

import pytest

from splitbrain.bench.runtimes.crashes.explanation import Circumstances, ignore_reason
from splitbrain.bench.runtimes.crashes.report import Report
from splitbrain.bench.runtimes.crashes.scanner import MAX_LINE_BYTES, Scanner

CAPTURED = {path.stem: path.read_text() for path in sorted(Path(__file__).with_name("captured").iterdir())}
NIL_MAP = "assignment to entry in nil map (app.go:{} in main.(*store).charge)"
KEY_ERROR = "KeyError: 'quota' (app.py:4 in quota)"
NOT_A_NUMBER = 'java.lang.NumberFormatException: For input string: "quota" (App.java:3 in App.quota)'
OVERFLOW = "signed integer overflow: {} cannot be represented in type 'int' (app.c:13)"
CLOSURE = "app.rs:13 in app::main::{{closure}}"
FAILURES = {
    **dict.fromkeys(("go1.19-panic", "go1.19-trimpath"), NIL_MAP.format(17)),
    **dict.fromkeys(("go1.26-panic", "go1.26-json", "go1.26-logfmt"), NIL_MAP.format(18)),
    "go1.19-lines": "bad state: (app.go:39 in main.main.func2)",
    "go1.19-race": "data race (app.go:17 in main.(*store).charge)",
    **dict.fromkeys(("java17-thread", "java17-wrapped", "java17-main"), NOT_A_NUMBER),
    **dict.fromkeys(("gcc12-address", "clang14-address"), "AddressSanitizer: heap-buffer-overflow (app.c:9 in copy)"),
    **dict.fromkeys(("gcc12-thread", "clang14-thread"), "ThreadSanitizer: data race (app.c:8 in count)"),
    "gcc12-stripped": "ThreadSanitizer: data race (cts in 0x1230)",
    "gcc12-deadlock": "ThreadSanitizer: lock-order-inversion (potential deadlock) (app.c:10 in both)",
    "gcc12-leak": "LeakSanitizer: detected memory leaks (app.c:15 in main)",
    "gcc12-undefined_stack": OVERFLOW.format("2 + 2147483647"),
    "clang14-undefined": OVERFLOW.format("2147483647 + 2"),
    "rust1.63-assert": "assertion failed: `(left == right)` (app.rs:10)",
    "rust1.63-backtrace": f"slice index starts at 2 but ends at 1 ({CLOSURE})",
    "rust1.95-backtrace": f"range start index 2 out of range for slice of length 1 ({CLOSURE})",
    "rust1.95-thread": "called `Result::unwrap()` on an `Err` value: ParseIntError { kind: InvalidDigit } (app.rs:2)",
    **dict.fromkeys(("python3.6-handler", "python3.6-protocol", "python3.11-thread"), KEY_ERROR),
    **dict.fromkeys(("python3.11-task_logging", "python3.13-chained", "python3.13-group"), KEY_ERROR),
    **dict.fromkeys(("python3.13-process", "python3.13-protocol", "python3.14-raw", "python3.14-stream"), KEY_ERROR),
    "python3.11-unraised": "ValueError: no quota (app.py:3 in validate)",
}
HARMLESS = sorted(CAPTURED.keys() - FAILURES.keys())


def scan(text: str, *patterns: str, size: int = 1 << 16) -> list[Report]:
    """Return the reports that count during a fault."""
    scanner = Scanner([*map(re.compile, patterns)])
    data = text.encode()
    found = [each for start in range(0, len(data), size) for each in scanner.feed(data[start : start + size], int)]
    reports = (each.report for each in (*found, *scanner.finish(int)))
    return [report for report in reports if not ignore_reason(report, Circumstances(is_disturbed=True))]


@pytest.mark.parametrize("name", FAILURES)
def test_a_report_names_its_error_and_its_innermost_own_frame(name):
    report = scan(f"starting\n{CAPTURED[name]}still serving\n")[0]
    assert report.summary == FAILURES[name]
    assert re.search(report.ignore_pattern, report.summary)
    assert not set(report.ignore_pattern) & set("'\"$")
    assert report.is_in_main_thread == (name == "java17-main")


@pytest.mark.parametrize("name", HARMLESS)
def test_connection_errors_and_handled_exceptions_are_no_reports(name):
    assert scan(CAPTURED[name]) == []


@pytest.mark.parametrize("size", [1, 7, 1000])
def test_the_size_of_reads_does_not_matter(size):
    assert scan("".join(CAPTURED.values()), size=size) == [each for text in CAPTURED.values() for each in scan(text)]


@pytest.mark.parametrize("name", ["python3.11-reset", "python3.11-json", "go1.19-eof", "rust1.95-eof"])
def test_a_kill_cannot_turn_a_connection_error_into_a_report(name):
    text = CAPTURED[name]
    assert not [end for end in range(0, len(text), 3) if scan(text[:end])]


@pytest.mark.parametrize("name", ["python3.11-reset", "python3.11-iounraised", "python3.13-wrapped", "java17-eof"])
@pytest.mark.parametrize("other", ["Leader: n2", "INFO: applied", "done", ""])
def test_another_threads_line_cannot_turn_a_connection_error_into_a_report(name, other):
    lines = CAPTURED[name].split("\n")
    assert not [at for at in range(len(lines)) if scan("\n".join((*lines[:at], other, *lines[at:])))]


@pytest.mark.parametrize("name", ["python3.11-thread", "java17-thread", "go1.19-race", "gcc12-address"])
def test_a_report_survives_colors_and_another_threads_line(name):
    first, *rest = (f"\x1b[1m{line}\x1b[0m\r" for line in CAPTURED[name].split("\n"))
    assert scan("\n".join((first, *rest[:2], "applied entry 7", *rest[2:])))[0].summary == FAILURES[name]


@pytest.mark.parametrize("name", FAILURES)
def test_a_quoted_value_is_no_report(name):
    text = CAPTURED[name]
    quoted_lines = "".join(f"SET note='{line}'\n" for line in text.split("\n"))
    assert scan(f"SET note={text!r}\n{quoted_lines}") == []


def test_words_and_headers_without_a_stack_are_no_reports():
    lines = [
        *("ERROR panic: fatal error", "12:30:45: runtime error: none", "WARNING: DATA RACE", "Exception in thread x:"),
        *('Exception in thread "a" java.lang.Error', "http: panic serving 10.0.0.1:80: no", "Process worker-1:"),
        *("==1==ERROR: AddressSanitizer: SEGV", "==1==LeakSanitizer has encountered a fatal error."),
    ]
    assert scan("\n".join((*lines, ""))) == []


def test_a_bug_in_the_handler_of_a_connection_error_is_a_report():
    text = CAPTURED["python3.13-chained"]
    text = re.sub("json.decoder.JSONDecodeError.*", "ConnectionResetError: [Errno 104] Connection reset by peer", text)
    assert [report.summary for report in scan(text)] == [KEY_ERROR]


def test_a_thread_may_die_in_the_middle_of_another_threads_line():
    assert [report.summary for report in scan(f"compacting... {CAPTURED['python3.11-thread']}")] == [KEY_ERROR]


def test_the_pattern_that_ignores_a_line_allows_only_other_numbers():
    [report] = scan("invariant violated: a=3 (term 2)", "invariant violated")
    assert re.search(report.ignore_pattern, "invariant violated: a=41 (term 7)")
    assert not re.search(report.ignore_pattern, "invariant violated: a log has a gap (term 2)")


def test_an_exception_class_may_have_any_name():
    [report] = scan(CAPTURED["python3.11-thread"].replace("KeyError: 'quota'", "LogGap: no entry"))
    assert report.error == "LogGap: no entry"


def test_the_order_of_a_races_accesses_does_not_change_its_origin():
    def race(first: int, second: int) -> Report:
        access = "{} at 0x1 by goroutine 7:\n  main.f()\n      /src/a.go:{} +0x1\n\n"
        return scan(f"WARNING: DATA RACE\n{access.format('Write', first)}{access.format('Previous read', second)}")[0]

    assert race(5, 9).origin == race(9, 5).origin != race(6, 9).origin


def test_values_do_not_change_an_origin():
    text = CAPTURED["python3.11-thread"]
    assert scan(text)[0].origin == scan(text.replace("'quota'", "'k7'").replace("Thread-1", "Thread-9"))[0].origin


def test_a_users_pattern_matches_single_lines_including_an_unfinished_one():
    reports = scan("lost\nentry\nlost entry 7\nlost entry 8", r"^lost\s+entry")
    assert [report.error for report in reports] == ["lost entry 7", "lost entry 8"]
    assert reports[0].origin == reports[1].origin


def test_a_long_line_is_searched_across_its_pieces_without_false_anchors():
    line = "x" * (2 * MAX_LINE_BYTES - 3) + "lost entry" + "x" * 3 * MAX_LINE_BYTES
    assert scan(line, "lost entry")[0].error.startswith("lost entry")
    assert scan(f"a{line}b\n", "^x", "x$") == []


@pytest.mark.parametrize(
    "chunk", [b"panic " * 10_000, b"  File\n" * 1000 + b"x" * 50_000 + b"\n"], ids=["line", "report"]
)
def test_memory_is_bounded(chunk):
    scanner = Scanner()
    tracemalloc.start()
    try:
        for data in (b"Exception in thread a:\n", *[chunk] * 100):
            assert not [*scanner.feed(data, int)]
        assert tracemalloc.get_traced_memory()[1] < 2 << 20
    finally:
        tracemalloc.stop()
