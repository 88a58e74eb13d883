"""Journals, which record a run's events as they happen."""

import os
from pathlib import Path
from typing import Final, Protocol

from splitbrain.errors import RunDirectoryError
from splitbrain.support.masking import masked

from .argument_errors import argument_error
from .event import Event
from .formats.jsonl import to_header, to_line


class Journal(Protocol):
    """Records the events of one run in order."""

    def write(self, event: Event) -> None:
        """Append the event."""

    def close(self) -> None:
        """Stop accepting events. Closing twice has no effect."""


class MemoryJournal:
    """Keeps the events in a list."""

    def __init__(self) -> None:
        self.events: list[Event] = []

    def write(self, event: Event) -> None:
        """Append the event."""
        self.events.append(event)

    def close(self) -> None:
        """Does nothing: there is nothing to release."""


BINARY: Final = getattr(os, "O_BINARY", 0)
"""Disables newline translation on Windows."""


class FileJournal:
    """Appends the events to a new file, in the format that `histories.store.load` calls `splitbrain`.

    Each event is handed to the operating system as one whole line when it is written, so a killed process loses at most
    part of its last line. (A machine that loses power may lose more: nothing is synced to the disk.)

    Raises `RunDirectoryError` if the file already exists or cannot be created, and UsageError if the argument is not a
    path.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        if not isinstance(path, str | os.PathLike):
            raise argument_error("FileJournal() takes the path of a new file", path)
        self.path = Path(path)
        self._file = -1
        try:
            self._file = os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND | BINARY, 0o666)
        except FileExistsError:
            raise RunDirectoryError(f"{path}: a journal already exists: remove it or choose another path") from None
        except (OSError, ValueError) as error:
            raise RunDirectoryError(f"{path}: cannot create the journal: {_why(error)}") from None
        self._append(to_header())

    def write(self, event: Event) -> None:
        """Append the event.

        Raises `RunDirectoryError` if it cannot be written completely. Earlier events remain readable, and later ones
        are rejected, because the history would have a gap. Raises `HistoryError`, without writing, if the event
        contains something that is not a `Value`.
        """
        self._append(masked(to_line(event)))

    def close(self) -> None:
        """Stop accepting events. Closing twice has no effect."""
        file = self._file
        self._file = -1
        if file != -1:
            os.close(file)

    def _append(self, line: bytes) -> None:
        if self._file == -1:
            raise RunDirectoryError(f"{self.path}: the journal is closed and takes no more events")
        written = 0
        try:
            written = os.write(self._file, line)
            while written < len(line):  # A short write means a full disk or a signal. A retry shows which.
                written += os.write(self._file, line[written:])
        except OSError as error:
            self._cut_off(written)
            self.close()
            raise RunDirectoryError(
                f"{self.path}: cannot write the journal: {_why(error)}; what was recorded so far is kept"
            ) from None

    def _cut_off(self, length: int) -> None:
        """Remove a partially written last line. If that fails, the reader will skip the line and report it."""
        try:
            os.ftruncate(self._file, os.fstat(self._file).st_size - length)
        except OSError:
            return


def _why(error: Exception) -> str:
    reason = error.strerror if isinstance(error, OSError) else None
    return reason or str(error)
