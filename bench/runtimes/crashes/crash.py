"""Describes a crash of the system under test, from a Python exception or from the log of a process that exited.

A crash gets a message for the user, and an `Origin`, by which failures of different runs are compared. For example, a
Go server's log may end like this:

    panic: index out of range
    goroutine 1 [running]:
    main.apply(...)
        /src/store.go:42 +0x1d

`error_in` returns `panic: index out of range (store.go:42)`. `origin_of_exit` returns the exit status, that location,
and the error with its keys, numbers and paths masked, because those differ between runs.
"""

import linecache
import re
import signal
from collections.abc import Sequence
from itertools import takewhile
from pathlib import Path
from traceback import walk_tb
from types import FrameType

from splitbrain.errors import ContractError
from splitbrain.reports.formatting.crash_text import ERLANG_EXIT, FATAL_LEVEL, quoted_log
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.formatting.text import encodable
from splitbrain.reports.model.origin import CRASH, ERLANG_PREFIX, Origin, exit_name
from splitbrain.support.tracebacks import file_of, first_cause, line_of, own_frames, path_of
from splitbrain.support.units import SECOND
from splitbrain.systems.framework import Framework

from ..actions import Crashed
from .logged_tracebacks import traceback_ending_at, without_group_margin
lazy from .traceback_lines import traceback_lines

MAX_TAIL_CHARS = 400
"""How much of a server's log an error shows, in characters."""

MAX_SEARCHED_CHARS = 1 << 16
"""How much of a log's end is searched for the line that names the cause, in characters."""
LAST_LINES = 3


# Patterns that find an error and its stack trace in a log
_ERROR_LINE = re.compile(
    r"(panic|fatal error|Caused by|Exception in thread .*|terminate called .*|thread '.*' panicked .*): ?"
    r"|[\w.$:]*(Error|Exception|Interrupt)( \[\w+\])?(: |$)|\s+what\(\): "
    r"|.*\([\w:]*(Error|Exception)\)$|\S+:\d+:in .*\([A-Z][\w:]*\)$"
)
"""Matches the fatal error line of a Go, Java, C++, Rust, Python, JavaScript or Ruby program."""
_CLASS_AND_FRAME = re.compile(r"[\w.$]+( \[\w+\])?(: .*)?\n\s+at ")
"""An exception of any class in Java or JavaScript, with the first line of its trace."""
_UNRECOVERABLE = re.compile(r"panic: |fatal error: |terminate called |\s+what\(\): |thread 'main' .*panicked ")
"""Errors that end a program, however long its crash report is."""
_ASSERTION = re.compile(r"(?<!\S)\S+\.\w+:\d+:? .*(Assertion .* failed|' is not true)")
"""A failed assertion in C, from its file and line on, as glibc and Redis write it."""
_FRAME = re.compile(r"\s|at |from |goroutine |#?\d+: |$")
"""Matches the start of a stack frame line, or an empty line."""
_GO_FRAME = re.compile(r"\S+\(.*\)|\[signal .*")

_SOURCE_LOCATION = re.compile(r'[ (\t/"]([^\s/"():]+\.\w+)(?:", line |:)(\d+)(?:, in (\S+))?')
"""Captures the file, line number and optional function of a stack frame."""
LIBRARY_FRAME = re.compile(
    r"node:|node_modules|site-packages|/lib/python|/src/runtime/|java\.base/|<anonymous>|<string>"
)
"""Matches stack frames outside the program's own code."""

_SANITIZER = re.compile(r"(?<=SUMMARY: )\w+Sanitizer: .*")
_GENERIC_ERROR = re.compile(r"\b(fatal|panic|critical|error|assert\w*|cannot|failed|corrupt\w*)\b.*", re.IGNORECASE)
"""An error in a program's own format. It counts only in the last line of the log."""
_ERROR_LEVEL = re.compile(r'(?<![\w-])(ERROR\b|\[error\]|level"?[=:] ?"?error\b)|^(?!.*level=(info|warn)).*\berr="')
"""A log record whose level is error."""
_LONG_SHUTDOWN_LINES = 100
"""How many of the last records may belong to a shutdown. The server has survived the errors before them."""
_ERLANG_VALUE = re.compile(r'"[^"]*"|<<.*?>>|\'[^\']*@[^\']*\'|\w+@[\w.-]+')
"""A string, a binary or a node name."""
_SHUTDOWN_LINES = 10
"""A program that logs this many more lines after an error has probably survived it."""
_MESSAGE_FIELD = re.compile(r'\b(?:msg|message|err|error)(?:=|": ?)"((?:[^"\\]|\\.)*)"')
"""The text of a record in logfmt or JSON."""

# Patterns for values that differ between runs, and so must not be part of an `Origin`
_REQUEST_FIELD = re.compile(r"\b(key|value|req|request|(\w+_)?id|client|peer|node|user)=\S*")
_PATH = re.compile(r"\S*/\S*")
_KEY = re.compile(r"(?<![\w-])[xyz](?![\w-])")
"""The keys of the bundled workloads. All their other keys contain a digit."""
_ADDRESS = re.compile(r"\d+(\.\d+){3}:\d+")
_SUDDEN_SIGNALS = ("SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL", "SIGKILL", "SIGPIPE")
"""Signals that leave a program no time to log. It has survived the errors in its log, unless an assertion failed."""


class CrashError(ContractError):
    """A crash whose origin is not in a traceback. `server` failed to start, and the message quotes the `log` lines."""

    def __init__(
        self, sentence: str, origin: Origin | None = None, server: str = "", log: tuple[str, ...] = ()
    ) -> None:
        super().__init__(sentence)
        self.origin = origin
        self.server = server
        self.log = log


class NodeError(ContractError):
    """An exception in a node's code. If the message includes a time, `parts` are the text before and after it."""

    def __init__(self, sentence: str, node: str = "", parts: tuple[str, str] | None = None) -> None:
        super().__init__(sentence)
        self.node = node
        self.parts = parts


def handler_error(node: str, handler: str, time: int, error: Exception) -> NodeError:
    """Wrap a handler's exception. `time` is in nanoseconds, and `handler` is "" for Splitbrain's own handlers."""
    reason = str(error) if isinstance(error, ContractError) else f"{type(error).__name__}: {error}"
    where = f"{node}: {handler}" if handler else node
    details = f": {reason}"
    return NodeError(with_time(where, time, details), node, (where, details))


def with_time(sentence: str, time: int, details: str) -> str:
    """Format a crash message with its time (nanoseconds): `n1 exited unexpectedly at 1.500 s, with code 3`."""
    return f"{sentence} at {time / SECOND:.3f} s{details}"


def describe_exit_code(code: int | None) -> str:
    """Describe an exit code: `with code 3`, `with code -9 (Killed)`."""
    signal_name = signal.strsignal(-code) if code is not None and code < 0 else None
    return f"with code {code}" + (f" ({signal_name})" if signal_name else "")


def tail_of(log: Path, since: int = 0) -> str:
    """Return `tail_lines` as one string for a message."""
    return quoted_log(tail_lines(log, since))


def tail_lines(log: Path, since: int = 0) -> tuple[str, ...]:
    """Return the last lines of a log, ignoring its first `since` bytes."""
    text = _read_end(log, since) or ""
    lines = text.strip()[-MAX_TAIL_CHARS:].splitlines()
    if len(text.strip()) > MAX_TAIL_CHARS and len(lines) > 1:
        del lines[0]  # Its beginning is cut off.
    return tuple(filter(None, map(str.strip, lines))) or (f"see {log}",)


def error_and_tail_of(log: Path, since: int = 0) -> str:
    return quoted_log(error_and_tail_lines(log, since))


def error_and_tail_lines(log: Path, since: int = 0, framework: Framework | None = None) -> tuple[str, ...]:
    """Return the last lines of a log, preceded by its last error if a long stack trace has pushed that out.

    Both are shown, because a server also logs errors that it survives. With a `framework`, return the solution's part
    of a stack trace instead, because its last lines are all in the framework.
    """
    if framework is not None and (stack := framework.solution_stack(_read_end(log, since) or "")):
        return stack
    error = error_in(log, since)
    tail = tail_lines(log, since)
    without_location = error.partition(" (")[0]  # Strips a suffix such as " (store.go:42)".
    if not error or without_location in quoted_log(tail):
        return tail
    return (error, "…", *tail)


def first_errors(log: Path, since: int = 0) -> tuple[str, ...]:
    """Return the first error record and the first fatal record near a log's end, which a shutdown's output follows.

    If a stack trace or a failed assertion may have ended the program, only a fatal record after it is of interest.
    """
    lines = _read_last_lines(log, since) or []
    if erlang_exit := _erlang_exit(lines):
        return (erlang_exit[:MAX_TAIL_CHARS],)
    index = _last_error_index(lines)
    if index is not None and not _was_survived(lines, index):
        return tuple(line.strip()[:MAX_TAIL_CHARS] for line in lines[index + 1 :] if FATAL_LEVEL.search(line))[:1]
    records = [line.strip() for line in lines if not _FRAME.match(line)][-_LONG_SHUTDOWN_LINES:]
    firsts = [next(filter(level.search, records), "") for level in (_ERROR_LEVEL, FATAL_LEVEL)]
    return tuple(dict.fromkeys(record[:MAX_TAIL_CHARS] for record in records if record in firsts))


def has_failed_in_solution(log: Path, since: int, framework: Framework | None) -> bool:
    return framework is not None and framework.has_solution_frame(_read_end(log, since) or "")


def error_or_tail_of(log: Path) -> str:
    """Return the last error in a log or, if there is none, the last lines before any trailing stack trace."""
    lines = _read_last_lines(log)
    if lines is None:
        return f"see {log}"
    if error := _describe_last_error(lines):
        return error

    # A stack trace of an unknown format shows as lines that differ only in their digits.
    last_pattern = _without_digits(lines[-1]) if lines else ""
    ends_in_trace = len(lines) > LAST_LINES and all(
        _without_digits(line) == last_pattern for line in lines[-LAST_LINES:]
    )

    def is_trace_line(line: str) -> bool:
        return bool(_FRAME.match(line)) or (ends_in_trace and _without_digits(line) == last_pattern)

    while lines and is_trace_line(lines[-1]):
        lines.pop()
    summary = " | ".join(line.strip() for line in lines[-LAST_LINES:])
    return summary[-MAX_TAIL_CHARS:] or tail_of(log)


def error_in(log: Path, since: int = 0) -> str:
    """Return the last error in a log with its source location, or ""."""
    return _describe_last_error(_read_last_lines(log, since) or [])


def _read_last_lines(log: Path, start_offset: int = 0) -> list[str] | None:
    text = _read_end(log, start_offset)
    return None if text is None else [*map(without_group_margin, text[-MAX_SEARCHED_CHARS:].splitlines())]


def _read_end(log: Path, start_offset: int) -> str | None:
    try:
        with log.open("rb") as file:
            # A character has up to four bytes.
            file.seek(max(start_offset, log.stat().st_size - 4 * MAX_SEARCHED_CHARS))
            return file.read(4 * MAX_SEARCHED_CHARS).decode(errors="replace")
    except OSError:
        return None


def _describe_last_error(lines: Sequence[str]) -> str:
    """Return the last error in these lines with its source location, or ""."""
    index = _last_error_index(lines)
    if index is None:
        return ""
    # Add a location only if the error line has none. The pattern needs a delimiter, hence the space.
    location = None if _SOURCE_LOCATION.search(f" {lines[index]}") else _innermost_frame(lines, index)
    return _error_at(lines, index) + (f" ({location[1]}:{location[2]})" if location else "")


def _last_error_index(lines: Sequence[str]) -> int | None:
    return next((index for index in reversed(range(len(lines))) if _is_error(lines, index)), None)


def _is_error(lines: Sequence[str], index: int) -> bool:
    if traceback := traceback_ending_at(lines, index):
        return not traceback.is_ignored  # Python continues after it prints "Exception ignored".
    line = lines[index]
    with_next_line = "\n".join(lines[index : index + 2])
    return bool(_ERROR_LINE.match(line) or _failed_assertion(line) or _CLASS_AND_FRAME.match(with_next_line))


def _failed_assertion(line: str) -> str:
    """Return the failed assertion or sanitizer report in a line, without the timestamp before it, or ""."""
    match = _ASSERTION.search(line) or _SANITIZER.search(line)
    return match[0] if match else ""


def _error_at(lines: Sequence[str], index: int) -> str:
    error = _failed_assertion(lines[index]) or lines[index].strip()
    if error.endswith(":") and len(lines) > index + 1:  # Rust prints the panic message on the next line.
        error += f" {lines[index + 1].strip()}"
    return error[:MAX_TAIL_CHARS]


def _innermost_frame(lines: Sequence[str], error_index: int) -> re.Match[str] | None:
    """Find the program's innermost stack frame. Python prints frames before the error, other languages after it."""
    python_headers = ("Traceback", "Exception Group Traceback")
    frames_innermost_first = list(
        takewhile(lambda line: not line.startswith(python_headers), reversed(lines[:error_index]))
    )
    has_python_header = len(frames_innermost_first) < error_index  # The backward scan has stopped at a header.
    if not has_python_header:
        frames_innermost_first = list(takewhile(_is_frame, lines[error_index + 1 :]))
    locations = (_SOURCE_LOCATION.search(line) for line in frames_innermost_first if not LIBRARY_FRAME.search(line))
    return next(filter(None, locations), None)


def _is_frame(line: str) -> bool:
    return bool(_FRAME.match(line) or _GO_FRAME.fullmatch(line))


def _without_digits(line: str) -> str:
    """Remove the digits from a line, which makes the frames of most stack traces equal."""
    return re.sub(r"\d+", "", line)


def crash_of(error: BaseException) -> Crashed:
    """Build the `Crashed` event for an exception that ended the run."""
    frames = traceback_lines(error)
    origin = origin_of(error)
    if isinstance(error, NodeError) and error.parts:
        where, details = error.parts
        return Crashed(error.node, where, "", frames, _with_line(details, error), origin)
    node = error.node if isinstance(error, NodeError) else ""
    server, log = (error.server, error.log) if isinstance(error, CrashError) else ("", ())
    return Crashed(node, message_with_line(error), "", frames, origin=origin, server=server, log=log)


def origin_of(error: BaseException) -> Origin:
    """Identify an exception by its class and the innermost frame in the system's own code.

    Without such a frame, the Splitbrain function that raised the exception distinguishes contract violations.
    """
    root_cause = first_cause(error)
    for candidate in (error, root_cause):
        if isinstance(candidate, CrashError) and candidate.origin is not None:
            return candidate.origin
    error_class = type(root_cause).__name__
    frames = own_frames(error)
    if not frames:
        function_names = [frame.f_code.co_name for frame, _ in walk_tb(root_cause.__traceback__)]
        return Origin(CRASH, error=error_class, function=function_names[-1] if function_names else "")
    # `frames` are (frame, line number), innermost last. Attribute an assertion helper's error to its caller.
    while len(frames) > 1 and _raises_for_caller(frames[-1][0], root_cause):
        frames.pop()
    frame, line = frames[-1]
    statement = linecache.getline(path_of(frame), line).strip()
    function = frame.f_code.co_qualname
    return Origin(
        CRASH, error=error_class, file=encodable(file_of(frame)), function=function, line=line, statement=statement
    )


def _raises_for_caller(frame: FrameType, error: BaseException) -> bool:
    """Whether a function was passed the error's message, like `require(condition, "the log has a gap")`.

    Such a helper raises for many different bugs. A single word is more likely a key than a message.
    """
    arguments = (frame.f_locals.get(name) for name in frame.f_code.co_varnames[: frame.f_code.co_argcount])
    messages = [value for value in arguments if isinstance(value, str) and " " in value]
    # The text of a KeyError is the missing key, even if that has several words.
    return not isinstance(error, KeyError) and any(value in str(error) for value in messages)


def origin_of_exit(code: int | None, log: Path, since: int = 0) -> Origin:
    """Identify a process exit by its signal or exit code and the error in its log. Other log lines are ignored."""
    status = "closed output" if code is None else exit_name(code)
    lines = _read_last_lines(log, since) or []
    index = _last_error_index(lines)

    # After a sudden signal, only a failed assertion in the log can be the cause.
    if status in _SUDDEN_SIGNALS and (index is None or not _failed_assertion(lines[index])):
        return Origin(CRASH, error=status)
    # Without a fatal error in a known format, use the program's own last message.
    if index is None or _was_survived(lines, index):
        return Origin(CRASH, _final_message(lines) or _erlang_reason(lines), status)

    # The logged error ended the program. Mask its variable parts, and find its source location.
    error = _error_at(lines, index)
    reason = without_values(error)
    if traceback := traceback_ending_at(lines, index):
        reason = traceback.without_variable_words(reason)

    # An address such as `10.0.0.1:80` would be mistaken for a file and a line.
    location = _SOURCE_LOCATION.search(f" {_ADDRESS.sub('', error)}") or _innermost_frame(lines, index)
    if location is None:
        return Origin(CRASH, reason, status)
    file, line, function = location.groups(default="")
    return Origin(CRASH, reason, status, file=file, function=function, line=int(line))


def _final_message(lines: Sequence[str]) -> str:
    """Return a fatal log record near the end, or else an error in the last line, or ""."""
    for line in reversed(lines[-_SHUTDOWN_LINES:]):
        if fatal := FATAL_LEVEL.search(line):
            return _logged_reason(fatal)
    error = _GENERIC_ERROR.search(lines[-1]) if lines else None
    return _logged_reason(error) if error else ""


def _erlang_exit(lines: Sequence[str]) -> str:
    """Return the line with which an Erlang VM has ended, or "". Of its two forms, the last has no escapes."""
    return next(filter(ERLANG_EXIT.match, reversed(lines[-_SHUTDOWN_LINES:])), "")


def _erlang_reason(lines: Sequence[str]) -> str:
    """Return the atoms of an Erlang VM's exit reason, up to its stack trace, or ""."""
    term = _ERLANG_VALUE.sub("", _erlang_exit(lines).partition(",[{")[0])
    atoms = " ".join(re.findall(r"\b[A-Za-z][A-Za-z_]*\b", term))
    return atoms and ERLANG_PREFIX + atoms[:MAX_TAIL_CHARS]


def _was_survived(lines: Sequence[str], index: int) -> bool:
    """Whether the program kept logging for so long after this error that something else probably ended it."""
    later_lines = sum(not _is_frame(line) for line in lines[index + 1 :])
    is_always_fatal = _failed_assertion(lines[index]) or _UNRECOVERABLE.match(lines[index])
    return later_lines >= _SHUTDOWN_LINES and not is_always_fatal


def _logged_reason(error: re.Match[str]) -> str:
    """Extract `disk full` from `level=fatal msg="disk full"`. Quoted text would otherwise be masked as a value."""
    message = ": ".join(_MESSAGE_FIELD.findall(error.string)).replace('\\"', '"')
    is_structured = re.search(r'\b(msg|message)[="]', error.string)
    return without_values(_REQUEST_FIELD.sub("…", message if message and is_structured else error[0]))


def without_values(error: str) -> str:
    # A key becomes a digit, because `normalize_message` masks words with digits: `x` and `k3` then look alike.
    return normalize_message(_KEY.sub("0", _PATH.sub("…", error)))


def message_with_line(error: BaseException) -> str:
    """Return the error's message with the source line that raised it."""
    return _with_line("the code of the system called sys.exit" if isinstance(error, SystemExit) else str(error), error)


def _with_line(text: str, error: BaseException) -> str:
    # A line of Splitbrain adds nothing to its own message.
    line = "" if isinstance(error, ContractError) and not own_frames(error) else line_of(error)
    return encodable(f"{text} ({line})" if line and f"({line})" not in text else text)


def describe_exception(error: BaseException) -> str:
    """Return the error's class, message and source line, as in `KeyError: 'x' (store.py:42)`."""
    colon = ":" if str(error) else ""
    return f"{type(error).__name__}{colon} {message_with_line(error).strip()}".strip()
