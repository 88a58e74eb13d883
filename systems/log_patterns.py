"""The user's rules for a server's log: `fail_on_log` adds failures, and `ignore_in_log` ignores reports.

They come from an adapter's attributes, from `x-splitbrain` in a compose file, and from `-o`.
"""

import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any, Final, NamedTuple

from splitbrain.errors import UsageError

FAIL_ON_LOG: Final = "fail_on_log"
IGNORE_IN_LOG: Final = "ignore_in_log"
"""The name of the setting, and the `Crash.excuse` of a report that it matches."""
LOG_OPTIONS: Final = (FAIL_ON_LOG, IGNORE_IN_LOG)
_LOG_FILE: Final = re.compile(r"[\w./-]+\.(log|out|err|txt)")

type FailOnLog = Sequence[str | tuple[str, str]]
"""Each entry is a regular expression for the server's output, or a log file and a regular expression for it."""


class LogFile(NamedTuple):
    """`name` is as the user wrote it, and `path` is relative to the server's directory."""

    name: str
    path: str
    failing: Sequence[re.Pattern[str]]


@dataclass(frozen=True)
class LogPatterns:
    """`advice` tells the user where to add a pattern to `ignore_in_log`. If it is "", that is on the command line."""

    failing: Sequence[re.Pattern[str]] = ()
    ignored: Sequence[re.Pattern[str]] = ()
    files: Sequence[LogFile] = ()
    advice: str = ""

    def __add__(self, other: LogPatterns) -> LogPatterns:
        return LogPatterns(
            (*self.failing, *other.failing),
            (*self.ignored, *other.ignored),
            (*self.files, *other.files),
            self.advice or other.advice,
        )

    def setting_to_ignore(self, pattern: str) -> str:
        if self.advice:
            return self.advice.replace("PATTERN", pattern)
        return f"pass -o {shlex.quote(f'{IGNORE_IN_LOG}={pattern}')}"


def log_patterns(fail_on_log: object, ignore_in_log: object, prefix: str = "", advice: str = "") -> LogPatterns:
    """Compile both settings. Raises UsageError, whose message begins with `prefix` and the setting's name."""
    subject = prefix + FAIL_ON_LOG
    if isinstance(fail_on_log, tuple) and len(fail_on_log) == 2 and _LOG_FILE.fullmatch(str(fail_on_log[0])):
        raise UsageError(f"{subject} is {fail_on_log!r:.80}: put a file and its pattern into a list, as in [(…, …)]")
    by_file: dict[str, list[re.Pattern[str]]] = {"": []}
    for entry in _entries(subject, fail_on_log):
        is_pair = isinstance(entry, tuple | list) and len(entry) == 2 and isinstance(entry[0], str)
        file, pattern = entry if is_pair else ("", entry)
        by_file.setdefault(file, []).append(_compiled(subject, pattern))
    failing = by_file.pop("")
    subject = prefix + IGNORE_IN_LOG
    ignored = [_compiled(subject, pattern) for pattern in _entries(subject, ignore_in_log)]
    return LogPatterns(failing, ignored, [LogFile(file, file, patterns) for file, patterns in by_file.items()], advice)


def patterns_in_options(options: Sequence[tuple[str, str]]) -> LogPatterns:
    """Return the patterns of `-o fail_on_log=…` and `-o ignore_in_log=…`. Raises UsageError."""
    failing, ignored = ([value for name, value in options if name == setting] for setting in LOG_OPTIONS)
    return log_patterns(failing, ignored, "-o ")


def require_relative_files(patterns: LogPatterns, prefix: str) -> None:
    """Servers on one machine would share a file outside their directories."""
    for file in patterns.files:
        path = PurePosixPath(file.name)
        if path.is_absolute() or ".." in path.parts:
            raise UsageError(f"{prefix}{FAIL_ON_LOG}: {path} is outside the server's directory: pass a relative path")


def _entries(subject: str, value: object) -> Sequence[Any]:
    if not isinstance(value, tuple | list):
        raise UsageError(f'{subject} is {value!r:.80}: pass a list of regular expressions, as in ["lost entry"]')
    return value


def _compiled(subject: str, pattern: object) -> re.Pattern[str]:
    if not isinstance(pattern, str):
        raise UsageError(f"{subject} has {pattern!r:.80}: pass a regular expression as a string")
    try:
        compiled = re.compile(pattern)
    except (re.error, OverflowError) as error:
        raise UsageError(f"{subject}: {pattern!r:.80} is not a valid regular expression: {error}") from None
    if compiled.search("") and compiled.search("any line"):
        raise UsageError(f"{subject}: {pattern!r:.80} matches every line: make it more specific")
    return compiled
