"""A report does not take the stack trace of unrelated output that follows it."""

from splitbrain.bench.runtimes.crashes.report import Report
from splitbrain.bench.runtimes.crashes.scanner import Scanner

TRACEBACK = """\
Traceback (most recent call last):
  File "/src/app.py", line 4, in quota
    return quotas[name]
KeyError: 'quota'
"""


def reports(text: str) -> list[Report]:
    scanner = Scanner([])
    return [each.report for each in (*scanner.feed(text.encode(), int), *scanner.finish(int))]


def test_a_message_is_asyncios_only_if_its_context_follows() -> None:
    header = "Exception in callback expire()\n"
    assert len(reports(f"{header}handle: <Handle expire()>\n{TRACEBACK}")) == 1
    assert not reports(f"{header}{TRACEBACK}")


def test_undefined_behavior_has_callers_only_if_the_stack_starts_at_its_line() -> None:
    def lines_of_frames(first_line: int) -> list[int]:
        [report] = reports(
            "app.c:13:32: runtime error: division by zero\n"
            f"    #0 0x559e7351f25c in divide app.c:{first_line}\n"
            "    #1 0x559e7351f300 in main app.c:20\n"
        )
        return [frame.line for frame in report.stacks[0].frames]

    assert lines_of_frames(13) == [13, 20]
    assert lines_of_frames(9) == [13]
