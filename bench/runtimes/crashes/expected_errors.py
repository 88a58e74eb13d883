"""Recognizes the errors that faults cause in a correct server. A thread that serves one connection may end with them.

These are I/O errors on a connection, input that a closed connection has cut short, injected disk errors, and the
interruption of a thread by a shutdown. The patterns name the errors of the runtimes and of common drivers.
"""

import re
from typing import Final

_BUG_CLASS: Final = re.compile(
    r"(Assertion|Attribute|Index|Key|Name|Type|UnboundLocal)Error|(ClassCast|NullPointer|\w*OutOfBounds)Exception"
)
"""The messages of these classes quote the program's names and data, as in `KeyError: 'Broken pipe'`."""
_IO_CLASS: Final = re.compile(
    r"(Connect(ion)?|Socket|Network|Transport|SSL|Channel|Stream)"
    r"(Reset|Refused|Aborted|Closed|Lost|Failure|Error|Exception)|Closed\w*(Exception|Error)|AsynchronousClose"
    r"|BrokenPipe|Disconnect|AutoReconnect|NoRouteToHost|Unreachable|UnknownHost|gaierror|URLError|ClientConnector"
    r"|Timeout(Error|Exception)|(Connect|Read|Write|Pool)Timeout|^timeout$|InterruptedIO|AdminShutdown|ChunkedEncoding"
    r"|^(KeyboardInterrupt|SystemExit|GeneratorExit|CancelledError|InterruptedException)$"
)
_IO_MESSAGE: Final = re.compile(
    r"connection (reset|refused|aborted|timed out|is closed|is lost|failed)|closed the connection|broken pipe"
    r"|no route to host|network is unreachable|endpoint is not connected|i/o timeout|closed network connection"
    r"|context (canceled|deadline exceeded)|input/output error|no space left on device|stream closed"
    r"|StatusCode\.(UNAVAILABLE|DEADLINE_EXCEEDED)|StatusRuntimeException: (UNAVAILABLE|DEADLINE_EXCEEDED)"
    r"|kind: (Connection\w+|BrokenPipe|NotConnected|TimedOut|WouldBlock|\w+Unreachable)|Elapsed\(\(\)\)"
    r"|Kind\((Connection\w+|BrokenPipe|TimedOut)\)"
    r"|after (interpreter )?shutdown|at interpreter shutdown|Event loop is closed|Executor@\w+\[(Shutting|Terminated)",
    re.IGNORECASE,
)
_SOCKET_CALL: Final = re.compile(r"socket\.py|\.(accept|recv\w*|send\w*|getpeername)\(")
_TRUNCATION: Final = re.compile(
    r"\bEOF(\W*$| while)|unexpected EOF|EOF(Error|Exception)|UnexpectedEof|IncompleteRead|BadStatusLine"
    r"|JSONDecodeError|JsonEOF"
    r"|unexpected end of (JSON input|data)|not enough values to unpack|unpack(_from)? requires a buffer"
    r"|pickle data was truncated|invalid literal for int\(\) with base 10: b?''$|NoSuchElementException: No line found"
)
_NULL_LINE: Final = re.compile(r'Reader\.readLine\(\)" is null')
"""Java's `readLine` returns null at the end of the input."""
_FILE_READ: Final = re.compile(r"\bopen\(|\.read_(text|bytes)\(|FileInputStream|RandomAccessFile")


def is_expected(error: str, *, error_class: str = "", code: str = "") -> bool:
    """Return whether a fault can cause this error in a correct server.

    `error` includes the class, if the language has one. `code` is the text of the innermost frames.
    """
    name = _simple_name(error_class)
    if _BUG_CLASS.fullmatch(name):
        return bool(_NULL_LINE.search(error))
    if _IO_CLASS.search(name) or _IO_MESSAGE.search(error):
        return True
    # For example, a shutdown has closed the socket on which a thread waits.
    return name == "OSError" and bool(_SOCKET_CALL.search(code))


def may_be_truncation(error: str, *, error_class: str = "", code: str = "") -> bool:
    """Return whether a closed connection can cause this error. A stack trace rarely shows where the input came from.

    If `code` shows a file, it is a failure, because the server must prevent or repair a torn file.
    """
    is_bug = _BUG_CLASS.fullmatch(_simple_name(error_class)) or _FILE_READ.search(code)
    return bool(_TRUNCATION.search(error)) and not is_bug


def _simple_name(error_class: str) -> str:
    return re.split(r"[.$]", error_class)[-1]
