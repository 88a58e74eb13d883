"""Calls an adapter's administrative operations (systems/admin.py) in the background, for the fault `admin`.

An undo step starts when its fault ends, and is retried until it succeeds. It runs again at the heal, because a power
failure may have reverted it, or a request that timed out may have taken effect after it.
"""

import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from http.client import HTTPException
from subprocess import SubprocessError
from typing import Final, Literal, NamedTuple

from splitbrain.errors import BenchError
from splitbrain.nemesis.effects import coverage_name
from splitbrain.nemesis.family import OPERATIONS
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.formatting.text import encodable, truncate_text
from splitbrain.reports.model.caveat import Caveat
from splitbrain.support.units import SECOND
from splitbrain.systems.admin import operations_of
from splitbrain.systems.database import Refused, Unknown

from ..file_limit import out_of_files
from .adapter_errors import calling
from .admin_step import run_step
from .backend import Backend
from .server import POLL_INTERVAL_SECONDS, Server

MIN_TIMEOUT_SECONDS: Final = 10.0
RETRY_DELAY_SECONDS: Final = 0.5
UNDO_LIMIT_NS: Final = 30 * SECOND
"""How long the heal retries an undo step."""
MAX_REASON_CHARACTERS: Final = 160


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


class AdminCalls:
    """The `ServerAdmin` primitive. The runtime must call `raise_error` often."""

    def __init__(self, backend: Backend, servers: Mapping[str, Server]) -> None:
        # A server without clients may take any connection for that of a peer, so it is targeted only by name.
        self.default_targets = [name for name, server in servers.items() if server.group.clients] or [*servers]
        self._backend = backend
        self._clock = backend.clock
        self._servers = servers
        self._operations = operations_of(backend.database)
        self._timeout = max(MIN_TIMEOUT_SECONDS, backend.config.test.timeout / SECOND)
        self._calls: list[_Call] = []
        self._undo_tasks: dict[tuple[str, str], Callable[[], bool]] = {}
        """By operation and server, a function that returns whether the undo step is still being tried."""
        self._errors: list[Exception] = []
        self._lock = threading.Lock()
        self._stops_retrying = False

    def begin(self, operation: str, name: str, effect: Effect) -> None:
        is_undoing = self._undo_tasks.get((operation, name))
        if is_undoing and is_undoing():  # The undo step could overtake this call, or the reverse.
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
                self._undo_tasks[call.operation, call.server.name] = self._clock.spawn(partial(self._undo, call))

    def undo_all(self) -> None:
        """Undo every operation once more, after the heal. Raises BenchError if one may still be in effect."""
        self._stops_retrying = True
        while any(is_running() for is_running in self._undo_tasks.values()):
            self._clock.sleep(POLL_INTERVAL_SECONDS)
        latest = {(call.operation, call.server.name): call for call in self._calls if self._needs_undo(call)}
        for call in latest.values():
            self._undo_at_heal(call)
        self.raise_error()

    def raise_error(self) -> None:
        """Raise ContractError if a user's function has failed."""
        if self._errors:
            raise self._errors[0]

    def caveats(self, effects: Iterable[Effect]) -> Iterator[Caveat]:
        """Yield a caveat for each operation that was due, but never succeeded."""
        due = [effect for effect in effects if effect.family in OPERATIONS and effect.kind]
        succeeded = {effect.kind for effect in due if effect.count}
        untested = {effect.kind: effect for effect in due if effect.kind not in succeeded}
        last_outcomes = {call.operation: call.outcome for call in self._calls}
        for name, effect in sorted(untested.items()):
            reason = last_outcomes.get(name) or effect.downgraded
            yield Caveat("admin-never-succeeded", f"admin {name} never succeeded: {reason}", coverage_name(effect))

    def close(self) -> None:
        self._stops_retrying = True

    def _needs_undo(self, call: _Call) -> bool:
        is_refused = call.outcome is not None and call.outcome.kind == "refused"
        return self._operations[call.operation].undo is not None and not is_refused

    def _perform(self, call: _Call) -> None:
        outcome = self._attempt(call, is_undo=False)
        effect = call.effect
        with self._lock:  # A fault's calls on several servers share its effect.
            effect.count += outcome.kind == "ok"
            effect.detail += f": {outcome}" if len(effect.targets) == 1 else f"; {call.server.name}: {outcome}"
        call.outcome = outcome

    def _undo(self, call: _Call) -> None:
        server = call.server
        while not self._stops_retrying:
            if server.up and not server.blocked and self._attempt(call, is_undo=True).kind == "ok":
                return
            self._clock.sleep(RETRY_DELAY_SECONDS)

    def _undo_at_heal(self, call: _Call) -> None:
        server = call.server
        deadline = self._clock.now + UNDO_LIMIT_NS
        while server.up and server.crash_exit_code is None:  # The runtime reports an exit.
            outcome = self._attempt(call, is_undo=True)
            self.raise_error()
            if outcome.kind == "ok":
                return
            if self._clock.now > deadline:
                raise BenchError(
                    f"the undo step of admin {call.operation} failed on {server.name}: {outcome}; "
                    "it must succeed even if there is nothing to undo"
                )
            self._clock.sleep(RETRY_DELAY_SECONDS)

    def _attempt(self, call: _Call, *, is_undo: bool) -> _Outcome:
        """Run one step. An error in the user's code is kept for `raise_error`, because this may be another thread."""
        try:
            with calling(f"{'the undo step of ' if is_undo else ''}admin {call.operation}", call.server.name):
                return self._outcome_of(call, is_undo=is_undo)
        except Exception as error:
            self._errors.append(error)
            return _Outcome("unknown")

    def _outcome_of(self, call: _Call, *, is_undo: bool) -> _Outcome:
        site = replace(call.server.site, timeout=self._timeout)
        try:
            with closing(self._backend.caller(site.name)) as caller:
                caller(partial(run_step, name=call.operation, is_undo=is_undo), site)
        except (Refused, Unknown, OSError, HTTPException, SubprocessError) as error:
            is_about_file = isinstance(error, OSError) and error.errno and error.filename  # such as a missing program
            if is_about_file or out_of_files(error):
                raise
            reason = truncate_text(encodable(" ".join(str(error).split())), MAX_REASON_CHARACTERS)
            return _Outcome("refused" if isinstance(error, Refused) else "unknown", reason)
        return _Outcome("ok")
