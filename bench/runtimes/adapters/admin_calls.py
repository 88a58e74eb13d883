"""Calls an adapter's administrative operations (systems/admin.py) in the background, for the fault `admin`.

An undo step starts when its fault ends, and is retried until it succeeds. It runs again at the heal, because a power
failure may have reverted it, or a request that timed out may have taken effect after it.
"""

import threading
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from http.client import HTTPException
from subprocess import SubprocessError
from typing import Final, Literal, NamedTuple

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.formatting.text import encodable, truncate_text
from splitbrain.support.units import SECOND
from splitbrain.systems.admin import operations_of
from splitbrain.systems.database import Refused, Unknown

from ..crashes.traceback_lines import traceback_lines
from ..file_limit import out_of_files
from .admin_step import run_step
from .backend import Backend
from .server import POLL_INTERVAL_SECONDS, Server

MIN_TIMEOUT_SECONDS: Final = 10.0
RETRY_DELAY_SECONDS: Final = 0.5
UNDO_LIMIT_NS: Final = 30 * SECOND
"""How long the heal retries an undo step."""
MAX_REASON_CHARACTERS: Final = 160

_FILE_ERRORS: Final = (FileNotFoundError, FileExistsError, PermissionError, IsADirectoryError, NotADirectoryError)
"""Unlike network errors, these show a mistake in the function, such as a missing program."""


class _Outcome(NamedTuple):
    kind: Literal["ok", "refused", "unknown"]
    reason: str = ""

    def __str__(self) -> str:
        return f"{self.kind} ({self.reason})" if self.reason else self.kind


@dataclass
class _Call:
    """One operation on one server. Its `outcome` is None while it runs."""

    operation: str
    server: Server
    effect: Effect
    outcome: _Outcome | None = None

    @property
    def has_succeeded(self) -> bool:
        return self.outcome is not None and self.outcome.kind == "ok"

    @property
    def is_refused(self) -> bool:
        return self.outcome is not None and self.outcome.kind == "refused"


@dataclass
class _Undo:
    call: _Call
    is_precaution: bool
    """Whether the running process has already confirmed the call and its undo step. One attempt is then enough."""
    outcome: _Outcome | None = None
    done_in_start: int | None = None
    """The server's `start_count` when the step was completed."""

    @property
    def is_done(self) -> bool:
        return self.done_in_start is not None


class AdminCalls:
    """The `ServerAdmin` primitive. The runtime must call `raise_error` often."""

    def __init__(self, backend: Backend, servers: Mapping[str, Server]) -> None:
        # A server without clients may take any connection for that of a peer, so it is targeted only by name.
        self.default_targets = [name for name, server in servers.items() if server.group.clients] or [*servers]
        self.failed_undo = ""
        """Describes an operation that may still be in effect after the heal."""
        self._backend = backend
        self._clock = backend.clock
        self._servers = servers
        self._operations = operations_of(backend.database)
        self._timeout = max(MIN_TIMEOUT_SECONDS, backend.config.test.timeout / SECOND)
        self._calls: list[_Call] = []
        self._undos: dict[tuple[str, str], _Undo] = {}
        """The latest undo step, by operation and server."""
        self._errors: list[Exception] = []
        self._lock = threading.Lock()
        self._stops_retrying = False

    def begin(self, operation: str, name: str, effect: Effect) -> None:
        undo = self._undos.get((operation, name))
        if undo and not undo.is_done:  # It could overtake this call, or the reverse.
            effect.downgraded = f"the previous {operation} on {name} is not undone yet"
            return
        call = _Call(operation, self._servers[name], effect)
        self._calls.append(call)
        self._clock.spawn(partial(self._perform, call))

    def is_pending(self, unit: int) -> bool:
        return any(call.effect.unit == unit and call.outcome is None for call in self._calls)

    def end(self, unit: int) -> None:
        for call in self._calls:
            if call.effect.unit == unit and self._needs_undo(call):
                self._start_undo(call)

    def undo_all(self) -> None:
        """Start to undo every operation once more, at the heal."""
        self._stops_retrying = False  # A fault at the moment `served` ends with another heal.
        for undo in list(self._undos.values()):
            call = undo.call
            self._start_undo(call, is_precaution=undo.done_in_start == call.server.start_count and call.has_succeeded)

    def await_undo_steps(self) -> None:
        deadline = self._clock.now + UNDO_LIMIT_NS
        while self._unfinished_undos() and self._clock.now < deadline and not self._errors:
            self._clock.sleep(POLL_INTERVAL_SECONDS)
        self.raise_error()
        for undo in self._unfinished_undos():
            if not undo.is_precaution:
                step = f"the undo step of admin {undo.call.operation}"
                self.failed_undo = f"{step} failed on {undo.call.server.name}: {undo.outcome or 'no response'}"
        self.close()

    def raise_error(self) -> None:
        """Raise UsageError if a user's function has failed."""
        if self._errors:
            raise self._errors[0]

    def close(self) -> None:
        self._stops_retrying = True

    def _needs_undo(self, call: _Call) -> bool:
        return self._operations[call.operation].undo is not None and not call.is_refused

    def _perform(self, call: _Call) -> None:
        outcome = self._attempt(call, is_undo=False)
        effect = call.effect
        with self._lock:  # A fault's calls on several servers share its effect.
            effect.count += outcome.kind == "ok"
            effect.detail += f": {outcome}" if len(effect.targets) == 1 else f"; {call.server.name}: {outcome}"
        call.outcome = outcome

    def _start_undo(self, call: _Call, *, is_precaution: bool = False) -> None:
        key = call.operation, call.server.name
        if key not in self._undos or self._undos[key].is_done:
            self._undos[key] = _Undo(call, is_precaution)
            self._clock.spawn(partial(self._retry, self._undos[key]))

    def _retry(self, undo: _Undo) -> None:
        server = undo.call.server
        while not self._stops_retrying:
            if server.up and not server.blocked:
                start_count = server.start_count
                undo.outcome = self._attempt(undo.call, is_undo=True)
                if undo.outcome.kind == "ok" or undo.is_precaution:
                    undo.done_in_start = start_count
                    return
            self._clock.sleep(RETRY_DELAY_SECONDS)

    def _unfinished_undos(self) -> list[_Undo]:
        running = [server for server in self._servers.values() if server.up and server.crash_exit_code is None]
        return [undo for undo in self._undos.values() if not undo.is_done and undo.call.server in running]

    def _attempt(self, call: _Call, *, is_undo: bool) -> _Outcome:
        """Run one step. An error in the user's code is kept for `raise_error`, because this may be another thread."""
        try:
            return self._outcome_of(call, is_undo=is_undo)
        except Exception as error:
            step = f"{'the undo step of ' if is_undo else ''}admin {call.operation}"
            self._errors.append(error if out_of_files(error) else _error_in_function(step, error))
            return _Outcome("unknown")

    def _outcome_of(self, call: _Call, *, is_undo: bool) -> _Outcome:
        site = replace(call.server.site, timeout=self._timeout)
        try:
            with closing(self._backend.caller(site.name)) as caller:
                caller(partial(run_step, name=call.operation, is_undo=is_undo), site)
        except (Refused, Unknown, OSError, HTTPException, SubprocessError) as error:
            if (isinstance(error, _FILE_ERRORS) and error.filename) or out_of_files(error):
                raise
            message = self._backend.mask.apply(str(error))
            reason = truncate_text(encodable(" ".join(message.split())), MAX_REASON_CHARACTERS)
            return _Outcome("refused" if isinstance(error, Refused) else "unknown", reason)
        return _Outcome("ok")


def _error_in_function(step: str, cause: Exception) -> UsageError:
    """A ContractError would count as a crash of the system under test."""
    message = f"{step} raised {type(cause).__name__}: {cause}; fix your function, or raise Refused or Unknown"
    error = UsageError("\n  ".join((message, *traceback_lines(cause))))
    error.__cause__ = cause
    return error
