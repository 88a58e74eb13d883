"""The exceptions that Splitbrain raises deliberately.

    SplitbrainError
    ├── UsageError            an invalid argument, or an unknown name
    ├── HistoryError          an unreadable or malformed history, with file, line and reason
    ├── ContractError         a node, client or model violated its interface
    ├── BenchError            a part of the bench or the machine failed
    └── RunDirectoryError     a run directory cannot be written or read

Each message is one line that says what is wrong, where, and what to do. The command line prints it and exits with 254.
A `ContractError` during a run is a test failure instead: the verdict is `crashed`, and the exit code is 1.
"""


class SplitbrainError(Exception):
    """The base class of Splitbrain's exceptions."""


class UsageError(SplitbrainError):
    """An argument is invalid, or names something that does not exist."""


class HistoryError(SplitbrainError):
    """A history is unreadable or malformed.

    `path` and `line` (from 1) locate the problem, if known. `reason` may quote the file, with unprintable characters
    escaped and long text truncated.
    """

    def __init__(self, reason: str, path: str | None = None, line: int | None = None) -> None:
        self.reason = reason = _one_line(reason)
        self.path = path
        self.line = line
        where = ""
        if path is not None:
            where = f"{path}: " if line is None else f"{path}:{line}: "
        super().__init__(where + reason)


class NoTimesError(HistoryError):
    """The records of a file do not say when operations began and ended."""


class OperationError(HistoryError):
    """An operation does not fit a model or a checker. `operation` is its index, by which its line can be found."""

    def __init__(self, reason: str, operation: int = 0, path: str | None = None, line: int | None = None) -> None:
        super().__init__(reason, path, line)
        self.operation = operation

    def at(self, path: str, line: int) -> OperationError:
        """The same error, with the file and the line of the operation."""
        return type(self)(self.reason, self.operation, path, line)


class UnsupportedOperationError(OperationError):
    """No checker knows the name of an operation."""


class InvalidResponseError(OperationError):
    """An operation has an output that its kind can never return.

    Either the system or the recorder is wrong; only the caller can know which.
    """


class ContractError(SplitbrainError):
    """The system under test, its adapter or its workload violated the interface that Splitbrain expects."""


class BenchError(SplitbrainError):
    """Something that a run needs has failed, through no fault of the system under test."""


class OverloadError(BenchError):
    """A simulated server did far more work than a real one could. The verdict is unknown, and a search continues."""


class RunDirectoryError(SplitbrainError):
    """A run directory cannot be created, written or read."""


_MAX_REASON_LENGTH = 500
"""How many characters a reason may have."""


def _one_line(text: str) -> str:
    if len(text) > _MAX_REASON_LENGTH:
        text = f"{text[: _MAX_REASON_LENGTH - 1]}…"
    if text.isprintable():
        return text
    return "".join(each if each.isprintable() else each.encode("unicode_escape").decode() for each in text)
