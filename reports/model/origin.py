"""The identity of a failure, as data. The code that observes a failure records it."""

import signal
from typing import Final, Literal, get_args

import msgspec
from msgspec.structs import replace

from splitbrain.checkers.models.stale_or_lost import STALE, UNDECIDED
from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.injection.expected_exits import DISK_ERRORS, DISK_STALL
from splitbrain.systems.log_patterns import IGNORE_IN_LOG

CRASH: Final = "crash"
LIVENESS: Final = "liveness"
BUG_SIGNALS: Final = (signal.SIGSEGV, signal.SIGILL, signal.SIGFPE)
"""The signals with which no server exits deliberately."""
SHELL_SIGNAL_OFFSET: Final = 128
"""If a signal ends a program, the script that started it exits with this code plus the signal's number."""
INTERRUPTIONS: Final = ("KeyboardInterrupt", "CancelledError")
"""The exceptions with which a correct server may end after its stop signal."""

LogKind = Literal[
    "panic", "race detector", "sanitizer", "undefined behavior", "uncaught exception", "log pattern", "abort"
]
"""The `error` of a failure that a server has logged without exiting."""
ABORT: Final = "abort"
"""A process has aborted itself, for example at a failed assertion, and its parent has survived."""
BUG_REPORTS: Final = ("race detector", "sanitizer", "undefined behavior")
"""The logged reports that, like the `BUG_SIGNALS`, no server causes deliberately."""

ERLANG_PREFIX: Final = "Erlang: "
"""Begins the `reason` for the exit of an Erlang VM."""

ROUTINE: Final = "routine"
"""Explains the exit of a server that need not run: it joins, leaves, has a restart policy, or was told to stop."""
SHUTDOWN: Final = "shutdown"
"""Explains an error code after the stop signal."""


class Origin(msgspec.Struct, frozen=True, omit_defaults=True, order=True):
    """Two failures with equal origins count as the same bug.

        Origin("linearizable", "stale read")
        Origin("one-vote", "vote-changed")
        Origin("crash", error="SIGSEGV")
        Origin("crash", error="KeyError", file="store.py", function="Server.load", line=42, statement="log[index]")

    Origins are stored and compared across campaigns, so their values are identifiers: do not reword them.
    """

    finder: str
    """The name of a checker, an invariant or a check; or `crash` or `liveness`."""
    reason: str = ""
    """The anomaly, the reason of a broken invariant, or the error that a process logged, without its values."""
    error: str = ""
    """The exception class, signal or exit code of a crash."""
    file: str = ""
    function: str = ""
    line: int = 0
    statement: str = ""
    """The source text of the line."""

    @property
    def is_bug_signal(self) -> bool:
        """Whether a process died of one of the `BUG_SIGNALS`."""
        return self.died_of(*(each.name for each in BUG_SIGNALS))

    def died_of(self, *names: str) -> bool:
        """Whether a process died of one of these signals. They are named, because Windows lacks some."""
        shell_codes = (exit_name(SHELL_SIGNAL_OFFSET + each) for each in signal.Signals if each.name in names)
        return ("SIGABRT" if self.error == ABORT else self.error) in (*names, *shell_codes)

    @property
    def is_logged(self) -> bool:
        """Whether it is a report in a log, after which the server kept running."""
        return self.finder == CRASH and self.error in get_args(LogKind)

    @property
    def is_ordinary_exit(self) -> bool:
        """Whether a process exited without a signal, and without a stack trace or a failed assertion in its log."""
        return not self.file and self.error in map(exit_name, (*range(SHELL_SIGNAL_OFFSET), 255))  # 255: `exit(-1)`

    @property
    def across_versions(self) -> Origin:
        """The part to compare between campaigns.

        Edits move lines. Chance decides which operation a stuck system fails to serve first, and whether a later read
        proves a read stale.
        """
        if self.reason == UNDECIDED:
            return replace(self, reason=STALE)
        return Origin(LIVENESS) if self.finder == LIVENESS else replace(self, line=0)


def may_excuse(excuse: str, origin: Origin | None) -> bool:
    """Return whether `excuse`, such as a fault type, can explain an exit. An unlisted excuse explains none."""
    origin = origin or Origin(CRASH)
    if origin.is_bug_signal:
        return excuse == "corruption"
    if origin.error in BUG_REPORTS:
        return excuse in ("corruption", IGNORE_IN_LOG)
    if excuse == SHUTDOWN:
        exception = origin.reason.partition(":")[0]
        has_stack_trace = origin.file and not exception.endswith(INTERRUPTIONS)
        return not (has_stack_trace or origin.died_of("SIGABRT", "SIGBUS"))
    return excuse in (ROUTINE, DISK_STALL, DISK_ERRORS, IGNORE_IN_LOG, *FAMILIES)


def exit_name(code: int) -> str:
    """Return `exit code 3` for 3, and `SIGSEGV` for -11."""
    if code >= 0:
        return f"exit code {code}"
    return next((member.name for member in signal.Signals if member == -code), f"signal {-code}")
