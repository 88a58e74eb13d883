"""The warm-up of a course lab. Its client is the kit's, so a request that is never served is the solution's failure."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import repeat

from splitbrain.histories.event import Completion, Invocation
from splitbrain.reports.model.record import Liveness
from splitbrain.support.units import SECOND
from splitbrain.systems.stores.process import TIMEOUT_NS

from ...definition.generators import Request
from .store_warm_up import OF_MISSING_KEY, StoreWarmUp
from .warm_up import RequestFactory, Script, after_write, error_text


class LabWarmUp(StoreWarmUp):
    """Gives each type of request the whole time limit, and sets `violation` at the first one that is not served.

    It does not look at the results, because the checkers report a wrong one.
    """

    def _after_first_writes(self) -> Script:
        served = self._successful_write
        if served is None or (self._unserved and self._serves_all):
            failed = self._failures[min(self._unserved)]
            first = next(op for op in self._invocations() if op.node == failed.op.node)
            self._give_up(first.f, first, failed.completion)
            return

        written = Request(served.op.f, served.op.key, served.op.input)
        for probe in self._probes:
            attempts = _attempts(probe, written)
            request = next(attempts)
            if request.f != written.f:
                yield from self._send_until_served(request.f, request, attempts, served.thread)
            if self.problem:
                return

        if read := self._new_read():
            read = replace(read, key=self._unwritten_key())
            yield from self._send_until_served(f"{read.f} {OF_MISSING_KEY}", read, repeat(read), served.thread)

    def _send_until_served(self, label: str, request: Request, retries: Iterator[Request], thread: int) -> Script:
        latest = yield replace(request, thread=thread)
        first = self._invocations()[-1]
        while latest.outcome != "ok":
            if latest.time - first.time >= self.time_limit:
                self._give_up(label, first, latest)
                return
            latest = yield replace(next(retries), thread=thread)

    def _give_up(self, label: str, first: Invocation, latest: Completion | None) -> None:
        summary = f"client {first.node}: no {label} succeeded within {self.time_limit / SECOND:g} s"
        note = f"last client error: {error_text(latest)}"
        self.problem = f"{summary}; {note}"
        if self._timeout < TIMEOUT_NS:  # Each timeout restarts the clerk, so a short one can starve a correct solution.
            self.problem = f"before any fault, {self.problem}. Run again without --timeout"
            return
        self.violation = Liveness(
            promised=True,
            met=False,
            sentence=self.problem,
            since=first.time,
            reason=first.f,
            summary=summary,
            notes=(note,),
        )

    def _invocations(self) -> list[Invocation]:
        return [event for event in self._events if isinstance(event, Invocation)]


def _attempts(probe: RequestFactory, written: Request) -> Iterator[Request]:
    """Each attempt is a new request, because a value must not be written twice."""
    while True:
        yield after_write(probe(), written)
