"""Parses the exception that ends a Python thread, request handler, asyncio task or child process."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise, takewhile
from typing import Final

from splitbrain.support.tracebacks import is_in_bench

from .crash import LIBRARY_FRAME, MAX_TAIL_CHARS, without_values
from .error_kinds import ErrorKind, kind_of, kind_of_chain
from .logged_tracebacks import LoggedTraceback, without_group_margin
from .report import Catcher, Frame, Owner, Report, Stack

HEADER: Final = re.compile(
    r'Exception in thread [^"].*:$|Process [\w:.-]+:$|(?:Exception ignored|Unhandled exception) in thread started by'
    r"|Exception (?:occurred|happened) during processing of request from "
    r"""|[^"']{1,200}?Exception in thread Thread-\d+(?: \(\S+\))?:$"""  # after another thread's unfinished line
)
ASYNCIO_HEADER: Final = re.compile(
    r"""[^"']{0,200}?(?:(?:Task|_GatheringFuture|(?P<future>Future)) exception was never retrieved$"""
    r"|Exception in callback \S|Unhandled exception in client_connected_cb$"
    r"|Fatal error: protocol\.\w+\(\) call failed\.$)"
)
"""These go through `logging`, which may put a time or a level first."""
FRAMEWORK_HEADER: Final = re.compile(
    r"""[^"']{0,200}?(?:Exception in ASGI application$|Exception on /.* \[[A-Z]+\]$|Error handling request\b"""
    r"|Internal Server Error: /|(?P<tornado>Uncaught exception [A-Z]+ /)|(?P<grpc>Exception calling application: ))"
)
"""The messages of uvicorn, Flask, aiohttp and gunicorn, Django, Tornado and grpcio for an exception in a handler."""
MAX_OTHER_LINES: Final = 8
"""How many lines of a long message, or of other threads, may come before a traceback."""

_ASYNCIO_CONTEXT: Final = ("future: <", "handle: <", "handle_traceback: ", "protocol: <", "transport: <")
_TRACEBACK: Final = re.compile(r"(Exception Group )?Traceback \(most recent call last\):$")
_GROUP_MEMBER: Final = re.compile(r" +\+[-+]+ \d+ -+$")
_CAUSE: Final = "The above exception was the direct cause of the following exception:"
_CONTEXT: Final = "During handling of the above exception, another exception occurred:"
_FRAME: Final = re.compile(r'  File "(.+)", line (\d+), in (.+)')
_GRPC_STATUS: Final = "\tstatus = StatusCode."
_RAISE: Final = re.compile(r"\braise ")
_ANY_EXCEPTION: Final = re.compile(r"([\w.<>]+\.\w+|_?[A-Z]\w*[a-z]\w*)(: |$)")
_USUAL_EXCEPTION: Final = re.compile(r"[\w.<>]*(Error|Exception|ExceptionGroup)(: |$)")


@dataclass(frozen=True)
class _Raised:
    """One exception of a chain. `code` is its indented lines, and `link` the sentence that precedes it, if any.

    `status` is the line after the `error` of grpcio.
    """

    error: str
    code: Sequence[str]
    link: str
    status: str = ""

    @property
    def error_class(self) -> str:
        return self.error.partition(":")[0]

    @property
    def frames(self) -> list[Frame]:
        matches = filter(None, map(_FRAME.match, reversed(self.code)))
        return [Frame(_owner(match[1]), match[1], int(match[2]), match[3]) for match in matches]

    @property
    def is_explicit(self) -> bool:
        """Whether its innermost frame has a `raise` statement."""
        statement = takewhile(lambda line: not _FRAME.match(line), reversed(self.code))
        return any(map(_RAISE.search, statement))

    @property
    def wraps_previous(self) -> bool:
        """Whether it only passes on the previous exception. Otherwise that one's handler has a bug."""
        return self.link == _CAUSE or (self.link == _CONTEXT and self.is_explicit)

    @property
    def text(self) -> str:
        return f"{self.error} {self.status}".rstrip()

    @property
    def kind(self) -> ErrorKind:
        is_own = self.is_explicit and any(frame.owner == Owner.PROGRAM for frame in self.frames[:1])
        code = "\n".join(self.code)
        return kind_of(self.text, error_class=self.error_class, code=code, is_raised_by_program=is_own)


def parse(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse this. In a chain, the last exception counts, and in an exception group, the most serious member.

    Exception in thread Thread-1 (expire):
    Traceback (most recent call last):
      File "/src/store.py", line 4, in expire
        del quotas[key]
    KeyError: 'x'
    """
    return parse_traceback(lines)


def parse_traceback(lines: Sequence[str]) -> Report | None:
    reports = filter(None, map(_report, _chains(lines)))
    return max(reports, key=lambda report: report.error_kind, default=None)


def parse_framework(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Django also logs its header without an exception, so a later traceback may belong to another message."""
    # Tornado prints the request first, and grpcio the exception's message, which may have several lines.
    start = 1 if header["tornado"] else 0
    has_traceback = any(_TRACEBACK.match(without_group_margin(line)) for line in lines[start : start + 1])
    report = parse_traceback(lines) if has_traceback or header["grpc"] else None
    return report and replace(report, catcher=Catcher.FRAMEWORK)


def parse_asyncio(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    report = parse(header, lines) if lines and lines[0].startswith(_ASYNCIO_CONTEXT) else None
    return with_catcher_of_future(report) if report and header["future"] else report


def with_catcher_of_future(report: Report) -> Report:
    """The program itself may have failed a future whose waiter is gone, unless a thread pool caught the exception."""
    is_pool_job = any(stack.frames[-1].path.endswith("concurrent/futures/thread.py") for stack in report.stacks)
    return report if is_pool_job else replace(report, catcher=Catcher.UNKNOWN)


def _report(chain: Sequence[_Raised]) -> Report | None:
    raised = chain[-1]
    if not raised.frames or raised.error_class.endswith("ExceptionGroup"):
        return None
    masked = without_values(raised.error[:MAX_TAIL_CHARS])
    reason = LoggedTraceback(raised.code, is_ignored=False).without_variable_words(masked)
    kind = kind_of_chain([each.kind for each in _with_wrapped(chain)])
    return Report("uncaught exception", raised.text[:MAX_TAIL_CHARS], [Stack(raised.frames)], reason, error_kind=kind)


def _with_wrapped(chain: Sequence[_Raised]) -> Iterator[_Raised]:
    """Yield the last exception, and those that it only passes on."""
    for raised in reversed(chain):
        yield raised
        if not raised.wraps_previous:
            break


def _chains(lines: Sequence[str]) -> Iterator[list[_Raised]]:
    """Yield the chain of the exception, and of each member if it is a group."""
    starts = [index for index, line in enumerate(lines) if _GROUP_MEMBER.match(line)]
    outermost, *members = (lines[start:end] for start, end in pairwise([0, *starts, len(lines)]))
    chain = _chain([*map(without_group_margin, outermost)])
    if chain:
        yield chain
    if chain and not chain[-1].error_class.endswith("ExceptionGroup"):
        return  # The members belong to a later traceback.
    for member in members:
        own_lines = [without_group_margin(line) for line in member if line.lstrip().startswith("|")]
        if member_chain := _chain(own_lines):
            yield member_chain
        elif chain and own_lines and _ANY_EXCEPTION.match(own_lines[0]):  # It was never raised, so it has no frames.
            yield [_Raised(own_lines[0], chain[-1].code, link="")]


def _chain(lines: Sequence[str]) -> list[_Raised]:
    """Return the first traceback and those that are linked to it, or [] if the last one is incomplete."""
    chain: list[_Raised] = []
    link = ""
    other_lines = 0
    for index, line in enumerate(lines):
        if _TRACEBACK.match(line):
            if chain and not link:
                break
            if (raised := _raised(lines[index + 1 :], link)) is None:
                return []
            chain.append(raised)
            link, other_lines = "", 0
        elif line in (_CAUSE, _CONTEXT):
            link = line
        elif line and not line.startswith(" ") and (other_lines := other_lines + 1) > MAX_OTHER_LINES:
            break
    return [] if link else chain


def _raised(lines: Sequence[str], link: str) -> _Raised | None:
    """Parse the lines after `Traceback`. Python writes them one by one, so other threads' lines may be among them."""
    code: list[str] = []
    others: list[str] = []
    for line, next_line in pairwise((*lines, "")):
        if _USUAL_EXCEPTION.match(line):
            return _Raised(line, code, link, next_line.strip() if next_line.startswith(_GRPC_STATUS) else "")
        if _TRACEBACK.match(line) or len(others) > MAX_OTHER_LINES:
            break
        if _FRAME.match(line):
            others.clear()  # They came before the last frame, so none of them is the exception.
        (code if line.startswith("  ") else others).append(line)
    error = next(filter(_ANY_EXCEPTION.match, others), None)
    return _Raised(error, code, link) if error else None


def _owner(path: str) -> Owner:
    if is_in_bench(path):  # The simulator replaces parts of the standard library.
        return Owner.RUNTIME
    if "-packages/" in path:
        return Owner.DEPENDENCY
    return Owner.RUNTIME if LIBRARY_FRAME.search(path) or path.startswith("<frozen ") else Owner.PROGRAM
