"""Sorts errors by their possible causes. This drops nothing: explanation.py decides which errors count.

The patterns name the errors of the runtimes and of common drivers.
"""

import re
from collections.abc import Sequence
from enum import IntEnum, auto
from typing import Final


class ErrorKind(IntEnum):
    """A higher kind is more likely to be a bug."""

    SOCKET_TIMEOUT = auto()
    """A wait for a socket has timed out, which an idle peer can cause."""
    CONNECTION = auto()
    """By its class, status or message, a connection has failed."""
    DISK = auto()
    """The disk is full or failing."""
    CANCELLATION = auto()
    """The program has canceled its own task or thread."""
    SHUTDOWN = auto()
    """A shutdown has interrupted the thread."""
    END_OF_INPUT = auto()
    """The input was empty, as after an orderly close of a connection."""
    TRUNCATED_INPUT = auto()
    """The input was incomplete, as after a connection has broken."""
    STALLED_CALL = auto()
    """The program has raised a timeout itself, or a call that may be a socket's has failed."""
    TORN_JSON_FILE = auto()
    OTHER = auto()
    PROGRAMMING = auto()
    """A nil dereference, a missing key, a wrong type, a failed assertion or an index out of range."""


GO_RUNTIME_ERROR: Final = (
    r"runtime error: .+|assignment to entry in nil map|interface conversion: .+"
    r"|send on closed channel|close of (?:closed|nil) channel"
)

_PROGRAMMING_CLASS: Final = re.compile(
    r"(Assertion|Attribute|Index|Key|Name|Range|Recursion|Reference|Type|UnboundLocal|ZeroDivision)Error"
    r"|(ClassCast|NullPointer|\w*OutOfBounds)Exception"
)
"""The messages of these classes quote the program's names and data, as in `KeyError: 'Broken pipe'`."""
_GO_PROGRAMMING_ERROR: Final = re.compile(GO_RUNTIME_ERROR)
_DISGUISED_CONNECTION_ERROR: Final = re.compile(r'Reader\.readLine\(\)" is null|^TypeError: (fetch failed|terminated)')
"""Java's `readLine` returns null at the end of the input, and Node's `fetch` throws a TypeError."""

_CONNECTION_CLASS: Final = re.compile(
    r"(Connect(ion)?|Socket|Network|Transport|SSL|Channel|Stream)"
    r"(Reset|Refused|Aborted|Closed|Lost|Failure|Error|Exception)|Closed\w*(Exception|Error)|AsynchronousClose"
    r"|BrokenPipe|Disconnect|AutoReconnect|NoRouteToHost|Unreachable|UnknownHost|gaierror|URLError|ClientConnector"
    r"|(Connect(ion)?|Pool)Timeout|InterruptedIO|AdminShutdown|ChunkedEncoding"
    r"|^(RemoteProtocolError|ClientPayloadError|ClientOSError|IncompleteRead(Error)?|BadStatusLine)$"
)
_CONNECTION_MESSAGE: Final = re.compile(
    r"connection (reset|refused|aborted|timed out|is closed|is lost|failed|terminated)|closed the connection"
    r"|broken pipe|no route to host|network is unreachable|endpoint is not connected|connect call failed"
    r"|closed network connection|context (canceled|deadline exceeded)|stream closed|lost connection to"
    r"|StatusCode\.(UNAVAILABLE|DEADLINE_EXCEEDED)|StatusRuntimeException: (UNAVAILABLE|DEADLINE_EXCEEDED)"
    r"|kind: (Connection\w+|BrokenPipe|NotConnected|\w+Unreachable)"
    r"|Kind\((Connection\w+|BrokenPipe|TimedOut)\)|^http(x|core)\.(Read|Write)Error"
    r"|\bE(CONN(REFUSED|RESET|ABORTED)|PIPE|TIMEDOUT|HOSTUNREACH)\b|socket hang up|request aborted",
    re.IGNORECASE,
)
_SOCKET_TIMEOUT: Final = re.compile(
    r"(Socket|Read|Write)Timeout|i/o timeout|^(TimeoutError|socket\.timeout): timed out$"
    r"|kind: (TimedOut|WouldBlock)|Elapsed\(\(\)\)"
)
_SOCKET_WAIT: Final = re.compile(r"asyncio/(streams|selector_events)\.py|\.recv\w*\(")
_TIMEOUT_CLASS: Final = re.compile(r"Timeout(Error|Exception)|^timeout$")
_SOCKET_CALL: Final = re.compile(r"socket\.py|\.(accept|recv(from|msg)?(_into)?|send(all|to|msg)?|getpeername)\(")
_POSSIBLE_SOCKET_CALL: Final = re.compile(r"\.(recv|send)\w*\(")
_DISK_MESSAGE: Final = re.compile(r"input/output error|no space left on device", re.IGNORECASE)
_CANCELLATION_CLASS: Final = re.compile(r"SystemExit|GeneratorExit|CancelledError|InterruptedException")
_SHUTDOWN_MESSAGE: Final = re.compile(
    r"after (interpreter )?shutdown|at interpreter shutdown|Event loop is closed|Executor@\w+\[(Shutting|Terminated)",
    re.IGNORECASE,
)

_EMPTY_INPUT: Final = re.compile(
    r"(?<!unexpected )\bEOF(\W*$| while)|EOF(Error|Exception)|UnexpectedEof|JsonEOF|unexpected end of (JSON input|data)"
    r"|JSONDecodeError: .* \(char 0\)|not enough values to unpack \(.*got [01]\)|unpack(_from)? requires a buffer"
    r"|invalid literal for int\(\) with base 10: b?''$|NoSuchElementException: No line found"
)
_PARTIAL_INPUT: Final = re.compile(
    r"unexpected EOF|IncompleteRead|BadStatusLine|JSONDecodeError|not enough values to unpack|pickle data was truncated"
)
_FILE_READ: Final = re.compile(r"\bopen\(|\.read_(text|bytes)\(|FileInputStream|RandomAccessFile")
_JSON_FILE_READ: Final = re.compile(r"\bjson\.load\((?!.*(sock|conn|rfile|reader|stream|client|peer|req|resp))")
"""It takes a file, unless the argument's name suggests a connection."""


def kind_of(error: str, *, error_class: str = "", code: str = "", is_raised_by_program: bool = False) -> ErrorKind:
    """Classify one error, whose text includes its class if the language has one.

    `code` has the function names and source lines of its stack trace. `is_raised_by_program` is False for an error
    from a library or the runtime.
    """
    name = re.split(r"[.$]", error_class)[-1]
    if _DISGUISED_CONNECTION_ERROR.search(error):
        return ErrorKind.CONNECTION
    if _PROGRAMMING_CLASS.fullmatch(name) or _GO_PROGRAMMING_ERROR.match(error):
        return ErrorKind.PROGRAMMING
    # `asyncio.wait_for` cancels the read that has timed out, and makes that the cause of its TimeoutError.
    if _SOCKET_TIMEOUT.search(error) or (name in ("TimeoutError", "CancelledError") and _SOCKET_WAIT.search(code)):
        return ErrorKind.SOCKET_TIMEOUT
    if _CONNECTION_CLASS.search(name) or _CONNECTION_MESSAGE.search(error):
        return ErrorKind.CONNECTION
    if _DISK_MESSAGE.search(error):
        return ErrorKind.DISK
    if _CANCELLATION_CLASS.fullmatch(name):
        return ErrorKind.CANCELLATION
    if name == "KeyboardInterrupt" or _SHUTDOWN_MESSAGE.search(error):
        return ErrorKind.SHUTDOWN
    if _TIMEOUT_CLASS.search(name):
        return ErrorKind.STALLED_CALL if is_raised_by_program else ErrorKind.CONNECTION
    if name == "OSError" and _SOCKET_CALL.search(code):  # For example, a shutdown has closed the socket.
        return ErrorKind.CONNECTION
    if name == "OSError" and _POSSIBLE_SOCKET_CALL.search(code):
        return ErrorKind.STALLED_CALL
    return _kind_of_input_error(error, code)


def kind_of_chain(kinds: Sequence[ErrorKind]) -> ErrorKind:
    """Classify an exception, given its kind and those of the exceptions that it wraps. Any of them can explain it."""
    return min(kinds) if min(kinds) < ErrorKind.OTHER else kinds[0]


def _kind_of_input_error(error: str, code: str) -> ErrorKind:
    """A stack trace rarely shows where the input came from. A server must prevent or repair a torn file."""
    is_empty = _EMPTY_INPUT.search(error)
    if not (is_empty or _PARTIAL_INPUT.search(error)) or _FILE_READ.search(code):
        return ErrorKind.OTHER
    if _JSON_FILE_READ.search(code):
        return ErrorKind.TORN_JSON_FILE
    return ErrorKind.END_OF_INPUT if is_empty else ErrorKind.TRUNCATED_INPUT
