"""The adapter runtime for a simulated application. Adds request faults, deployments and quiet periods."""

import re
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError
from splitbrain.nemesis.effects import detail
from splitbrain.nemesis.family import REQUESTS
from splitbrain.nemesis.injection.application_injector import ApplicationInjector
from splitbrain.nemesis.selection import limit
from splitbrain.reports.model.record import Finding
from splitbrain.support.units import SECOND
from splitbrain.systems.database import Check
from splitbrain.systems.running.names import is_compose_file

from ..actions import Action, Completed, Invoke, RuntimeEvent
from ..crash import CrashError, origin_of
from ..kind import RuntimeConfig
from ..runtime import RuntimeRecord
from ..tracer.interceptor import Interceptor
from .application_contract import CUT_SHORT, QUIET_FILE
from .first_start import FirstStart
from .runtime import AdapterRuntime
from .server import POLL_INTERVAL
from .simulated_backend import VirtualTime
from .traced_server import TracedServer

SETTLE: Final = 1.0
"""Seconds to wait before the checks, so that delayed requests take effect."""


class ApplicationWorld(AdapterRuntime):
    _backend: VirtualTime
    _injector: ApplicationInjector

    def __init__(self, setting: RuntimeConfig) -> None:
        super().__init__(setting, VirtualTime, ApplicationInjector)
        groups, faults = setting.deployment.groups, setting.plan.faults if setting.plan else ()
        self._traced = {name: each for name, each in self._servers.items() if isinstance(each, TracedServer)}
        self._interceptor = self._injector.requests = Interceptor(self._backend.simulator, groups)
        self._interceptor.caught = partial(self._soon, self._injector.caught)
        self._interceptor.finished = partial(self._soon, self._injector.undo)
        self._injector.is_shutting_down = lambda name: self._traced[name].is_shutting_down
        if any(each.family in REQUESTS or each.in_first_start for each in faults):  # Decoding costs time.
            self._backend.network.interceptor = self._interceptor
        model = setting.system.fault_model.among(groups)
        self._first_start = FirstStart(
            faults,
            {name: each for name, each in self._traced.items() if limit("kill", model.tolerance(groups[name]))},
            lambda call: all(each.machine.number != call.machine for each in self._traced.values()),
            self._workspace.path,
            lambda name: self._clock.spawn(self._servers[name].start),
        )
        if is_compose_file(setting.test.system):
            advice = ". Correct its `ports`, or increase the `start_period` of its `healthcheck`"
            self._diagnostics.readiness_advice = advice
        self._failed_start: CrashError | None = None
        self._has_served = self._needs_start_control = False
        self._ends_with_checks = bool(setting.plan and setting.plan.outline.ends_with_checks)
        self._unfinished: dict[int, str] = {}
        """The name of each operation that is still pending or was aborted, by operation number."""

    def perform(self, action: Action) -> None:
        if isinstance(action, Invoke):
            self._unfinished[action.op.operation] = action.op.f
        if not self._failed_start:
            super().perform(action)

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        """Advance the run. If a kill made the first start fail, report the pending events and then raise that error."""
        if self._failed_start:
            if self._reports:
                return self._reports.take()
            raise self._failed_start
        reports = super().advance(until)
        for each in reports:
            if isinstance(each, Completed) and CUT_SHORT not in (each.error or ""):
                self._unfinished.pop(each.operation, None)
                self._has_served |= each.outcome == "ok"
        return reports

    def record(self) -> RuntimeRecord:
        return replace(super().record(), needs_start_control=self._needs_start_control)

    def _start(self) -> None:
        self._interceptor.interrupts = self._first_start.interrupts
        try:
            super()._start()
        except ContractError as error:
            if not self._first_start.units:
                raise
            sentence = f"the start failed after a kill of {detail(self._first_start.units[-1])}: {error}"
            self._failed_start = CrashError(sentence, origin_of(error))
            self._clock.origin += self._clock.now
            self._needs_start_control = True
        self._interceptor.interrupts = None
        for unit in self._first_start.units:
            self._injector.add_past(unit)
        self._grant_quiet_periods()

    def _grant_quiet_periods(self) -> None:
        file = self._workspace.path / QUIET_FILE
        if file.exists() and (requested_seconds := re.findall(r"\d+(?:\.\d+)?", file.read_text())):
            file.unlink()
            self._injector.be_quiet(round(max(map(float, requested_seconds)) * SECOND) + SECOND)
        self._timers.call(round(2 * POLL_INTERVAL * SECOND), self._grant_quiet_periods)

    def _heal(self) -> None:
        """Heal twice: the first time lets a terminating server finish its work, and the second restarts it."""
        if self._first_start.units and not self._has_served:
            self._needs_start_control = True
        self._injector.heal()
        while any(each.is_shutting_down for each in self._traced.values()):
            self._clock.sleep(POLL_INTERVAL)
        super()._heal()

    def _failed_check(self, checks: Sequence[Check]) -> tuple[Finding, ...]:
        """Skip the checks that need finished work if some is unfinished. If all are skipped, the run cannot pass."""
        reason = self._why_unfinished()
        skipped = [each.name for each in checks if each.needs_finished_work and reason]
        if skipped:
            sentence = f"{', '.join(skipped)} did not run, because {reason}"
            if len(skipped) == len(checks):
                self._final_checks.objection = "unknown", sentence
            else:
                self._notes.append(sentence)
        self._clock.sleep(SETTLE)
        return super()._failed_check([each for each in checks if each.name not in skipped])

    def _why_unfinished(self) -> str:
        if self._unfinished:
            return f"{next(iter(self._unfinished.values()))} timed out: raise --timeout or `within`"
        return "this seed runs the other checks immediately after the faults" if self._ends_with_checks else ""

    def _soon(self, function: Callable[..., None], *arguments: object) -> None:
        """Schedule a call on the main loop, because a server cannot be killed or started during a delivery."""
        self._timers.call(0, function, *arguments)
        self._backend.simulator.timers.call(0, self._backend.mailbox.ring)
