"""Calls an adapter's administrative operations (systems/admin.py) in the background, for the fault `admin`.

A call is *finished* once it has a response, and its `done` step has succeeded if it has one. A call that is still
unfinished a whole liveness bound after the faults is a violation. A fault may have swallowed a response, and a restart
may have dropped the work, so such a call is first made again.

An undo step starts when its call is finished and its fault has ended, and is retried until it succeeds. It runs again
at the heal, because a power failure may have reverted it, or a request that timed out may have taken effect after it.
"""

import threading
from collections.abc import Callable, Collection, Mapping
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from http.client import HTTPException
from subprocess import SubprocessError
from typing import Final, Literal, NamedTuple

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.formatting.text import encodable, truncate_text
from splitbrain.reports.model.record import Finding, Liveness
from splitbrain.support.units import SECOND
from splitbrain.systems.admin import operations_of, takes
from splitbrain.systems.database import Refused, Unknown

from ..crashes.traceback_lines import traceback_lines
from ..file_limit import out_of_files
from .admin_step import Part, run_step
from .backend import Backend
from .server import POLL_INTERVAL_SECONDS, Server

MIN_TIMEOUT_SECONDS: Final = 10.0
RETRY_DELAY_SECONDS: Final = 0.5
UNDO_LIMIT_NS: Final = 30 * SECOND
"""How long the heal retries an undo step."""
MAX_REASON_CHARACTERS: Final = 160
TIMED_OUT_SHARE: Final = 0.9
"""A step without an outcome has timed out if it took this share of its timeout. A store's client ends just before."""

_FILE_ERRORS: Final = (FileNotFoundError, FileExistsError, PermissionError, IsADirectoryError, NotADirectoryError)
"""Unlike network errors, these show a mistake in the function, such as a missing program."""


class _Outcome(NamedTuple):
    kind: Literal["ok", "refused", "unknown", "assertion failed"]
    reason: str = ""
    has_timed_out: bool = False

    @property
    def is_final(self) -> bool:
        """Whether a step that is retried has had its effect."""
        return self.kind in ("ok", "assertion failed")

    def __str__(self) -> str:
        return f"{self.kind} ({self.reason})" if self.reason else self.kind


@dataclass
class _Call:
    """One operation on one server. Its `outcome` is None while it runs."""

    operation: str
    server: Server
    effect: Effect
    key: str
    other: str
    outcome: _Outcome | None = None
    progress: _Outcome | None = None
    polled_at: int = 0
    """The last outcome of its `done` step, and when that poll began."""
    is_finished: bool = False
    was_interrupted: bool = False
    """Whether its server restarted before its `done` step succeeded, which then proves nothing."""

    @property
    def has_timed_out(self) -> bool:
        return self.outcome is not None and self.outcome.has_timed_out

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

    def __init__(self, backend: Backend, servers: Mapping[str, Server], key_in_use: Callable[[], str]) -> None:
        self.findings: list[Finding] = []
        """The first failed assertion of each operation."""
        self.unfinished: Liveness | None = None
        self.failed_undo = ""
        """Describes an operation that may still be in effect after the heal."""
        self._backend = backend
        self._clock = backend.clock
        self._servers = servers
        self._key_in_use = key_in_use
        self._operations = operations_of(backend.database)
        self._bound = None if backend.config.test.beyond_tolerance else backend.config.system.fault_model.liveness
        self._timeout = max(MIN_TIMEOUT_SECONDS, backend.config.test.timeout / SECOND)
        self._calls: list[_Call] = []
        self._undos: dict[tuple[str, ...], _Undo] = {}
        """The latest undo step, by operation, server, key and second server."""
        self._errors: list[Exception] = []
        self._lock = threading.Lock()
        self._stops_retrying = False

    def targets(self, operation: str) -> Collection[str]:
        """A server without clients may take any connection for that of a peer, so only a name selects it."""
        if group := self._operations[operation].group:
            return self._members(group)
        return [name for name, server in self._servers.items() if server.group.clients] or self._servers

    def partners(self, operation: str, name: str) -> Collection[str] | None:
        declared = self._operations[operation]
        group = declared.other_group or self._servers[name].site.group
        return self._members(group) if takes(declared, "other") else None

    def begin(self, operation: str, name: str, other: str, effect: Effect) -> None:
        takes_key = takes(self._operations[operation], "key")
        call = _Call(operation, self._servers[name], effect, self._key_in_use() if takes_key else "", other)
        if obstacle := self._obstacle(call):
            effect.downgraded = obstacle
            return
        if takes_key and name == effect.targets[0]:
            effect.detail += f", key {call.key}"
        self._calls.append(call)
        self._clock.spawn(partial(self._perform, call, self._timeout))

    def is_in_progress(self) -> bool:
        return any(not call.is_finished and call.server.up for call in self._calls) or bool(self._unfinished_undos())

    def may_be_in_effect(self) -> bool:
        """Whether only the heal can be relied on to finish and undo every operation."""
        is_uncertain = (
            undo.done_in_start != undo.call.server.start_count or not undo.call.has_succeeded
            for undo in self._undos.values()
        )
        return self.is_in_progress() or any(is_uncertain)

    def may_have_changed_members(self) -> bool:
        is_active = any(call.other and self._needs_undo(call) and call.effect.stopped is None for call in self._calls)
        return is_active or any(undo.call.other and not undo.is_done for undo in self._undos.values())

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

    def await_calls(self) -> None:
        """Give the unfinished calls the liveness bound, after the heal. Set `unfinished` if that is not enough."""
        healed_at, bound = self._clock.now, self._bound
        if bound is None or self.unfinished:
            return
        latest = {call.operation: call for call in self._calls}
        interrupted = [call for call in latest.values() if call.was_interrupted and not call.has_timed_out]
        repeated = [call for call in (*self._unanswered_calls(), *interrupted) if call.server.up]
        for call in repeated:
            self._repeat(call, bound / SECOND)
        while any(self._is_awaited(call, healed_at + bound) for call in self._calls) and not self._errors:
            self._clock.sleep(POLL_INTERVAL_SECONDS)
        if stuck := [call for call in (*self._unanswered_calls(), *self._calls_in_progress()) if call.server.up]:
            self.unfinished = _violation(stuck[0], healed_at, bound)
        for call in filter(self._needs_undo, repeated):
            self._start_undo(call)

    def await_undo_steps(self) -> None:
        deadline = self._clock.now + UNDO_LIMIT_NS
        while self._unfinished_undos() and self._clock.now < deadline and not (self._errors or self.unfinished):
            self._clock.sleep(POLL_INTERVAL_SECONDS)
        self.raise_error()
        for undo in self._unfinished_undos():
            if not (undo.is_precaution or self.unfinished):
                step = f"the undo step of admin {undo.call.operation}"
                self.failed_undo = f"{step} failed on {undo.call.server.name}: {undo.outcome or 'no response'}"
        self.close()

    def raise_error(self) -> None:
        """Raise UsageError if a user's function has failed."""
        if self._errors:
            raise self._errors[0]

    def close(self) -> None:
        self._stops_retrying = True

    def _members(self, group: str) -> list[str]:
        return [name for name, server in self._servers.items() if server.site.group == group]

    def _obstacle(self, call: _Call) -> str:
        """Return why the call must not begin now, or ""."""
        if takes(self._operations[call.operation], "key") and not call.key:
            return "no key is in use yet"
        if self._meets_member_change(call):
            return "a membership change is in progress"
        for undo in self._undos.values():  # It could overtake this call, or the reverse.
            is_related = undo.call.server is call.server or bool(call.key or call.other)
            if undo.call.operation == call.operation and is_related and not undo.is_done:
                return f"the previous {call.operation} on {undo.call.server.name} is not undone yet"
        if self._operations[call.operation].done is not None:  # It could revert what an earlier `done` waits for.
            for earlier in self._calls:
                has_done = self._operations[earlier.operation].done is not None
                if has_done and not earlier.is_finished and earlier.effect is not call.effect:
                    return f"the previous {earlier.operation} has not finished yet"
        return ""

    def _meets_member_change(self, call: _Call) -> bool:
        """Together they could leave a single voter, or add a server again just before it loses its data."""
        return bool(call.other) and any(server.is_removed or server.joining for server in self._servers.values())

    def _unanswered_calls(self) -> list[_Call]:
        """The calls that have timed out, unless their server has responded to the same operation since."""
        latest = {(call.operation, call.server.name): call for call in self._calls}
        return [call for call in latest.values() if call.has_timed_out]

    def _calls_in_progress(self) -> list[_Call]:
        return [call for call in self._calls if call.has_succeeded and not call.is_finished]

    def _is_awaited(self, call: _Call, deadline: int) -> bool:
        """A poll from before the deadline may have waited on a connection that a fault has broken."""
        needs_poll = not call.is_finished and call.server.up and call.polled_at < deadline
        return call.outcome is None or needs_poll

    def _needs_undo(self, call: _Call) -> bool:
        return self._operations[call.operation].undo is not None and not call.is_refused

    def _repeat(self, call: _Call, timeout: float) -> None:
        call.outcome, call.is_finished, call.was_interrupted = None, False, False
        call.effect.detail += "; repeated after fault injection"
        self._clock.spawn(partial(self._perform, call, timeout))

    def _perform(self, call: _Call, timeout: float) -> None:
        outcome = self._attempt(call, "step", timeout)
        effect = call.effect
        with self._lock:  # A fault's calls on several servers share its effect.
            effect.count += outcome.is_final
            effect.detail += f": {outcome}" if len(effect.targets) == 1 else f"; {call.server.name}: {outcome}"
        call.outcome = outcome
        if call.has_succeeded and self._operations[call.operation].done is not None:
            self._poll_until_done(call)
        else:
            call.is_finished = True

    def _poll_until_done(self, call: _Call) -> None:
        """Polls cost CPU time, so they become rarer."""
        pause, start_count = POLL_INTERVAL_SECONDS, call.server.start_count
        while not (self._stops_retrying or self._errors):
            if call.server.up and not call.server.blocked:
                began_at = self._clock.now
                call.progress = self._attempt(call, "done", self._timeout)
                call.is_finished, call.polled_at = call.progress.is_final, began_at
                if call.is_finished:
                    call.was_interrupted = call.server.start_count != start_count
                    return
            self._clock.sleep(pause)
            pause = min(2 * pause, RETRY_DELAY_SECONDS)

    def _start_undo(self, call: _Call, *, is_precaution: bool = False) -> None:
        key = call.operation, call.server.name, call.key, call.other
        if key not in self._undos or self._undos[key].is_done:
            self._undos[key] = _Undo(call, is_precaution)
            self._clock.spawn(partial(self._retry, self._undos[key]))

    def _retry(self, undo: _Undo) -> None:
        server = undo.call.server
        while not self._stops_retrying:
            if server.up and not server.blocked and undo.call.is_finished and not self._meets_member_change(undo.call):
                start_count = server.start_count
                undo.outcome = self._attempt(undo.call, "undo", self._timeout)
                if undo.outcome.is_final or undo.is_precaution:
                    undo.done_in_start = start_count
                    return
            self._clock.sleep(RETRY_DELAY_SECONDS)

    def _unfinished_undos(self) -> list[_Undo]:
        running = [server for server in self._servers.values() if server.up and server.crash_exit_code is None]
        return [undo for undo in self._undos.values() if not undo.is_done and undo.call.server in running]

    def _attempt(self, call: _Call, part: Part, timeout: float) -> _Outcome:
        """Run one step. An error in the user's code is kept for `raise_error`, because this may be another thread."""
        try:
            return self._outcome_of(call, part, timeout)
        except Exception as error:
            step = f"{'' if part == 'step' else f'the {part} step of '}admin {call.operation}"
            self._errors.append(error if out_of_files(error) else _error_in_function(step, error))
            return _Outcome("unknown")

    def _outcome_of(self, call: _Call, part: Part, timeout: float) -> _Outcome:
        site, began_at = replace(call.server.site, timeout=timeout), self._clock.now
        step = partial(run_step, name=call.operation, part=part, key=call.key, other=call.other)
        try:
            with closing(self._backend.caller(site.name)) as caller:
                response, failed_assertion = caller(step, site)
        except (Refused, Unknown, OSError, HTTPException, SubprocessError) as error:
            if (isinstance(error, _FILE_ERRORS) and error.filename) or out_of_files(error):
                raise
            if isinstance(error, Refused):
                return _Outcome("refused", self._one_line(str(error)))
            has_timed_out = self._clock.now - began_at >= TIMED_OUT_SHARE * timeout * SECOND
            return _Outcome("unknown", self._one_line(str(error)), has_timed_out)
        if failed_assertion:
            self._record_assertion(call, self._one_line(failed_assertion))
        return _Outcome("assertion failed" if failed_assertion else "ok", self._one_line(response))

    def _record_assertion(self, call: _Call, sentence: str) -> None:
        name = f"admin {call.operation}"
        if all(finding.monitor != name for finding in self.findings):
            now = self._clock.now
            self.findings.append(
                Finding(monitor=name, sentence=sentence, node=call.server.name, time=now, is_check=True)
            )

    def _one_line(self, message: str) -> str:
        return truncate_text(encodable(" ".join(self._backend.mask.apply(message).split())), MAX_REASON_CHARACTERS)


def _violation(call: _Call, since: int, bound: int) -> Liveness:
    outcome = "did not respond" if call.has_timed_out else "was accepted, but did not finish"
    summary = f"admin {call.operation} on {call.server.name} {outcome} within {bound / SECOND:g} s after the faults"
    notes = (f"the last outcome of `done`: {call.progress}",) if call.progress else ()
    reason, unit, problem = f"admin {call.operation}", call.effect.unit, "unfinished operation"
    return Liveness.violated(
        summary, notes, since=since, until=since + bound, unit=unit, reason=reason, problem=problem
    )


def _error_in_function(step: str, cause: Exception) -> UsageError:
    """A ContractError would count as a crash of the system under test."""
    message = f"{step} raised {type(cause).__name__}: {cause}; fix your function, or raise Refused or Unknown"
    error = UsageError("\n  ".join((message, *traceback_lines(cause))))
    error.__cause__ = cause
    return error
