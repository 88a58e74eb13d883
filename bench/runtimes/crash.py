"""Describes a failure in the code of a system under test: what went wrong, and in which line."""

import linecache
import re
import signal
from collections.abc import Sequence
from itertools import takewhile
from pathlib import Path
from traceback import walk_tb
from types import FrameType

from splitbrain.errors import ContractError
from splitbrain.reports.formatting.crash_text import FATAL_LEVEL, quoted_log
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.formatting.text import encodable
from splitbrain.reports.model.origin import CRASH, Origin, exit_name
from splitbrain.support.tracebacks import file_of, first_cause, line_of, own_frames
from splitbrain.support.units import SECOND

from .actions import Crashed
from .logged_tracebacks import traceback_ending_at, without_group_margin

TAIL = 400
"""How much of a server's log an error shows, in characters."""

LOOKED_AT = 1 << 16
"""How much of a log's end is searched for the line that names the cause, in characters."""
LAST_LINES = 3


_CAUSE = re.compile(
    r"(panic|fatal error|Caused by|Exception in thread .*|terminate called .*|thread '.*' panicked .*): ?"
    r"|[\w.$:]*(Error|Exception|Interrupt)( \[\w+\])?(: |$)|\s+what\(\): "
    r"|.*\([\w:]*(Error|Exception)\)$|\S+:\d+:in .*\([A-Z][\w:]*\)$"
)
"""How the line begins or ends with which Go, Java, C++, Rust, Python, JavaScript and Ruby name what ended a program."""
_CLASS_AND_FRAME = re.compile(r"[\w.$]+( \[\w+\])?(: .*)?\n\s+at ")
"""An exception of any class in Java or JavaScript, with the first line of its trace."""
_UNRECOVERABLE = re.compile(r"panic: |fatal error: |terminate called |\s+what\(\): |thread 'main' .*panicked ")
"""Errors that end a program, however long its crash report is."""
_ASSERTION = re.compile(r"(?<!\S)\S+\.\w+:\d+:? .*(Assertion .* failed|' is not true)")
"""A failed assertion in C, from its file and line on, as glibc and Redis write it."""
_FRAME = re.compile(r"\s|at |from |goroutine |#?\d+: |$")
"""How lines of a trace begin that only say where that was."""
_GO_FRAME = re.compile(r"\S+\(.*\)|\[signal .*")

_PLACE = re.compile(r'[ (\t/"]([^\s/"():]+\.\w+)(?:", line |:)(\d+)(?:, in (\S+))?')
"""How a line of a trace names a file and a line in it, in all of these languages."""
_OTHERS = re.compile(r"node:|node_modules|site-packages|/lib/python|/src/runtime/|java\.base/|<anonymous>|<string>")
"""What is in a line of a trace that is not in the program's own code."""

_SANITIZER = re.compile(r"(?<=SUMMARY: )\w+Sanitizer: .*")
_LAST_WORDS = re.compile(r"\b(fatal|panic|critical|error|assert\w*|cannot|failed|corrupt\w*)\b.*", re.IGNORECASE)
"""An error in a program's own format. It counts only in the last line of the log."""
_SHUTDOWN_LINES = 10
"""A program that logs this many more lines after an error has probably survived it."""
_MESSAGE_FIELD = re.compile(r'\b(?:msg|message|err|error)(?:=|": ?)"((?:[^"\\]|\\.)*)"')
"""The text of a record in logfmt or JSON."""
_REQUEST_FIELD = re.compile(r"\b(key|value|req|request|(\w+_)?id|client|peer|node|user)=\S*")
_PATH = re.compile(r"\S*/\S*")
_KEY = re.compile(r"(?<![\w-])[xyz](?![\w-])")
"""The keys of the bundled workloads. All their other keys contain a digit."""
_ADDRESS = re.compile(r"\d+(\.\d+){3}:\d+")
_SUDDEN = ("SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL", "SIGKILL", "SIGPIPE")
"""Signals that leave a program no time to log. It has survived the errors in its log, unless an assertion failed."""


class CrashError(ContractError):
    """A crash whose origin no traceback shows. `server` did not start, and the sentence quotes the `log` lines."""

    def __init__(
        self, sentence: str, origin: Origin | None = None, server: str = "", log: tuple[str, ...] = ()
    ) -> None:
        super().__init__(sentence)
        self.origin = origin
        self.server = server
        self.log = log


class NodeError(ContractError):
    """Code that ran for the `node` has raised an exception. If the sentence has a time, `parts` stand around it."""

    def __init__(self, sentence: str, node: str = "", parts: tuple[str, str] | None = None) -> None:
        super().__init__(sentence)
        self.node = node
        self.parts = parts


def handler_error(node: str, handler: str, time: int, error: Exception) -> NodeError:
    """The exception of a handler at a time (nanoseconds) in one line. `handler` is "" if it is one of the bench."""
    reason = str(error) if isinstance(error, ContractError) else f"{type(error).__name__}: {error}"
    where, details = f"{node}: {handler}" if handler else node, f": {reason}"
    return NodeError(with_time(where, time, details), node, (where, details))


def with_time(sentence: str, time: int, details: str) -> str:
    """The whole sentence on a crash at this time (nanoseconds): `n1 exited unexpectedly at 1.500 s, with code 3`."""
    return f"{sentence} at {time / SECOND:.3f} s{details}"


def ending(code: int | None) -> str:
    """How a program has ended, given its exit code: `with code 3`, `with code -9 (Killed)`."""
    words = signal.strsignal(-code) if code is not None and code < 0 else None
    return f"with code {code}" + (f" ({words})" if words else "")


def tail_of(log: Path, since: int = 0) -> str:
    return quoted_log(tail_lines(log, since))


def tail_lines(log: Path, since: int = 0) -> tuple[str, ...]:
    """The end of a log, without its first `since` bytes."""
    text = _text_of(log, since) or ""
    lines = text.strip()[-TAIL:].splitlines()
    if len(text.strip()) > TAIL and len(lines) > 1:
        del lines[0]  # Its beginning is cut off.
    return tuple(filter(None, map(str.strip, lines))) or (f"see {log}",)


def error_and_tail_of(log: Path, since: int = 0) -> str:
    return quoted_log(error_and_tail_lines(log, since))


def error_and_tail_lines(log: Path, since: int = 0) -> tuple[str, ...]:
    """The end of a log, and before it the last line that names an error, if a long trace has pushed that line out.

    Both are shown, because a server also logs errors that it survives.
    """
    error, tail = error_in(log, since), tail_lines(log, since)
    return tail if not error or error.partition(" (")[0] in quoted_log(tail) else (error, "…", *tail)


def cause_of(log: Path) -> str:
    """The line of a log that says why the program has ended, wherever its trace has it, else the last lines."""
    lines = _end_of(log)
    if lines is None:
        return f"see {log}"
    if named := _named(lines):
        return named
    last = _alike(lines[-1]) if lines else ""
    trace = len(lines) > LAST_LINES and all(_alike(line) == last for line in lines[-LAST_LINES:])
    while lines and (_FRAME.match(lines[-1]) or (trace and _alike(lines[-1]) == last)):
        lines.pop()
    return " | ".join(line.strip() for line in lines[-LAST_LINES:])[-TAIL:] or tail_of(log)


def error_in(log: Path, since: int = 0) -> str:
    """The last line of a log that names an error; "" if there is none."""
    return _named(_end_of(log, since) or [])


def _end_of(log: Path, since: int = 0) -> list[str] | None:
    text = _text_of(log, since)
    return None if text is None else [*map(without_group_margin, text[-LOOKED_AT:].splitlines())]


def _text_of(log: Path, since: int) -> str | None:
    try:
        with log.open("rb") as file:
            file.seek(max(since, log.stat().st_size - 4 * LOOKED_AT))  # a character has up to four bytes
            return file.read(4 * LOOKED_AT).decode(errors="replace")
    except OSError:
        return None


def _named(lines: Sequence[str]) -> str:
    """The last line that names an error, and where in the program that was; "" if there is none."""
    number = _last_error(lines)
    if number is None:
        return ""
    place = None if _PLACE.search(f" {lines[number]}") else _place(lines, number)
    return _error_at(lines, number) + (f" ({place[1]}:{place[2]})" if place else "")


def _last_error(lines: Sequence[str]) -> int | None:
    return next((number for number in reversed(range(len(lines))) if _is_error(lines, number)), None)


def _is_error(lines: Sequence[str], number: int) -> bool:
    if traceback := traceback_ending_at(lines, number):
        return not traceback.is_ignored
    line, with_next_line = lines[number], "\n".join(lines[number : number + 2])
    return bool(_CAUSE.match(line) or _failed_assertion(line) or _CLASS_AND_FRAME.match(with_next_line))


def _failed_assertion(line: str) -> str:
    """The failed assertion or sanitizer report in a line, without the time stamp before it; "" if there is none."""
    found = _ASSERTION.search(line) or _SANITIZER.search(line)
    return found[0] if found else ""


def _error_at(lines: Sequence[str], number: int) -> str:
    cause = _failed_assertion(lines[number]) or lines[number].strip()
    if cause.endswith(":") and len(lines) > number + 1:  # Rust says what it was on the next line
        cause += f" {lines[number + 1].strip()}"
    return cause[:TAIL]


def _place(lines: Sequence[str], cause: int) -> re.Match[str] | None:
    """The program's innermost frame in a trace. Python prints the trace before the error, other languages after it."""
    trace = [
        *takewhile(
            lambda line: not line.startswith(("Traceback", "Exception Group Traceback")), reversed(lines[:cause])
        )
    ]
    if len(trace) == cause:
        trace = [*takewhile(_is_frame, lines[cause + 1 :])]
    return next(filter(None, (_PLACE.search(line) for line in trace if not _OTHERS.search(line))), None)


def _is_frame(line: str) -> bool:
    return bool(_FRAME.match(line) or _GO_FRAME.fullmatch(line))


def _alike(line: str) -> str:
    """The line without its numbers, which is equal for the lines of most traces."""
    return re.sub(r"\d+", "", line)


def crash_of(error: BaseException) -> Crashed:
    """The report of an exception that has ended the run."""
    from .traceback_lines import traceback_lines  # A valid run does without it.

    frames, origin = traceback_lines(error), origin_of(error)
    if isinstance(error, NodeError) and error.parts:
        where, details = error.parts
        return Crashed(error.node, where, "", frames, _with_line(details, error), origin)
    node = error.node if isinstance(error, NodeError) else ""
    server, log = (error.server, error.log) if isinstance(error, CrashError) else ("", ())
    return Crashed(node, sentence_of(error), "", frames, origin=origin, server=server, log=log)


def origin_of(error: BaseException) -> Origin:
    """The class of an exception, and the innermost frame in the system's own code.

    Without such a frame, the function of Splitbrain that raised the exception tells contract violations apart.
    """
    first = first_cause(error)
    for each in (error, first):
        if isinstance(each, CrashError) and each.origin is not None:
            return each.origin
    name, frames = type(first).__name__, own_frames(error)
    if not frames:
        raisers = [frame.f_code.co_name for frame, _ in walk_tb(first.__traceback__)]
        return Origin(CRASH, error=name, function=raisers[-1] if raisers else "")
    while len(frames) > 1 and _raises_for_caller(frames[-1][0], first):
        frames.pop()
    frame, line = frames[-1]
    statement = linecache.getline(frame.f_code.co_filename, line).strip()
    function = frame.f_code.co_qualname
    return Origin(CRASH, error=name, file=encodable(file_of(frame)), function=function, line=line, statement=statement)


def _raises_for_caller(frame: FrameType, error: BaseException) -> bool:
    """Whether a function was passed the error's message, like `require(condition, "the log has a gap")`.

    Such a helper raises for many different bugs. A single word is more likely a key than a message.
    """
    arguments = (frame.f_locals.get(name) for name in frame.f_code.co_varnames[: frame.f_code.co_argcount])
    messages = [each for each in arguments if isinstance(each, str) and " " in each]
    return not isinstance(error, KeyError) and any(each in str(error) for each in messages)


def origin_of_exit(code: int | None, log: Path, since: int = 0) -> Origin:
    """The signal or exit code of a process, and the error in its log. Other lines of the log never count."""
    status = "closed output" if code is None else exit_name(code)
    lines = _end_of(log, since) or []
    number = _last_error(lines)
    if status in _SUDDEN and (number is None or not _failed_assertion(lines[number])):
        return Origin(CRASH, error=status)
    fatal = next(filter(None, map(FATAL_LEVEL.search, reversed(lines[-_SHUTDOWN_LINES:]))), None)
    if number is None or _was_survived(lines, number):
        last_words = fatal or (_LAST_WORDS.search(lines[-1]) if lines else None)
        return Origin(CRASH, _logged_reason(last_words) if last_words else "", status)
    error = _error_at(lines, number)
    place = _PLACE.search(f" {_ADDRESS.sub('', error)}") or _place(lines, number)
    reason = _without_values(error)
    if traceback := traceback_ending_at(lines, number):
        reason = traceback.without_variable_words(reason)
    if place is None:
        return Origin(CRASH, reason, status)
    return Origin(CRASH, reason, status, file=place[1], function=place[3] or "", line=int(place[2]))


def _was_survived(lines: Sequence[str], error: int) -> bool:
    later_lines = sum(not _is_frame(line) for line in lines[error + 1 :])
    return later_lines >= _SHUTDOWN_LINES and not (
        _failed_assertion(lines[error]) or _UNRECOVERABLE.match(lines[error])
    )


def _logged_reason(error: re.Match[str]) -> str:
    """`disk full` for `level=fatal msg="disk full"`, whose quotes would otherwise make it count as a value."""
    message = ": ".join(_MESSAGE_FIELD.findall(error.string)).replace('\\"', '"')
    is_structured = re.search(r'\b(msg|message)[="]', error.string)
    return _without_values(_REQUEST_FIELD.sub("…", message if message and is_structured else error[0]))


def _without_values(error: str) -> str:
    return normalize_message(_KEY.sub("0", _PATH.sub("…", error)))  # Masks `x:` exactly like `k3:`.


def sentence_of(error: BaseException) -> str:
    """What went wrong, and the line that raised it."""
    return _with_line("the code of the system called sys.exit" if isinstance(error, SystemExit) else str(error), error)


def _with_line(text: str, error: BaseException) -> str:
    line = line_of(error)
    return encodable(f"{text} ({line})" if line else text)


def named_sentence_of(error: BaseException) -> str:
    """The same with the error's class, as in `KeyError: 'x' (store.py:42)`."""
    return f"{type(error).__name__}{':' * bool(str(error))} {sentence_of(error).strip()}".strip()
