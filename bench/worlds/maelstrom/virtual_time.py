"""Programs that speak Maelstrom's protocol under the tracer, in virtual time."""

from datetime import UTC, datetime

from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.nemesis.levers import Levers
from splitbrain.support.interrupts import PRESSES
from splitbrain.support.units import SECOND

from ..kind import Setting
from ..nodes.clock import VirtualClock
from ..processes.timers import Timers
from ..tracer.self_test import obstacle
from ..tracer.tracer import Tracer
from ..world import WorldRecord
from .traced_nodes import TracedNodes
from .world import MaelstromWorld


class VirtualTimeWorld(MaelstromWorld):
    """Time jumps from one event to the next, and the seed decides everything. Raises UsageError without a tracer."""

    def __init__(self, setting: Setting) -> None:
        if reason := obstacle():
            raise UsageError(f"programs cannot be simulated here, because {reason}: use --world local")
        super().__init__(setting)
        self._clock = VirtualClock()
        self._timers = timers = Timers(self._clock)
        logs = {name: self._log(name) for name in setting.deployment.servers}
        self._traced = traced = TracedNodes(self._command, logs, timers, setting.test.seed)
        self._connect(traced.seen, timers)
        self._offer(Levers(timers, traced, self._router.links, clocks=traced))
        traced.router = self._router
        traced.tracer = Tracer(self._workspace.path)

    @PRESSES.held()
    def close(self) -> None:
        self._traced.tracer.close()
        self._workspace.close()

    def record(self) -> WorldRecord:
        """The warnings name what was not simulated. The hash is of all that the nodes have written, and when."""
        seen, traced = super().record(), self._traced
        trace = replace(seen.trace, count=self._router.sent, hash=traced.digest.hexdigest(), forced=traced.forced)
        return replace(seen, trace=trace, warnings=(*seen.warnings, *self._remarks()))

    def _start(self) -> None:
        for name in self._traced.seen:
            self._directory(name)
            self._traced.start(name)
        try:
            self._wait_until_ready()
        except ContractError as error:
            raise ContractError("; ".join((str(error), *self._remarks()))) from None

    def _remarks(self) -> list[str]:
        return [f"{node} {remark}" for remark, node in self._traced.remarks.items()]

    def _step(self, until: int | None) -> bool:
        due = self._timers.due
        if due is None or (until is not None and due > until):
            self._clock.now = max(self._clock.now, until or 0)
            return False
        self._clock.now = due
        return self._timers.run_next()

    def _beginning(self) -> str:
        return f"{datetime.fromtimestamp(self._traced.epoch // SECOND, UTC):%Y-%m-%d %H:%M:%S} UTC"
