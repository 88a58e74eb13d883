"""Verifies that a database and its adapter work before any fault is injected.

Servers may be ready long before the cluster accepts writes, so faults wait for the warm-up. An operation that fails
without faults also indicates an adapter error, which must not be reported as a bug in the system. Warm-up operations
are part of the history, like all others. warm_up_choice.py chooses one of four request generators:

- `FirstSuccessWarmUp`, for a user's workload, waits for any success.
- `ProbeWarmUp`, for a bundled workload, tries each *probe*: a factory for requests of one operation type (`f`). For a
  register, every client writes, and then one client reads that key and runs a compare-and-set on it.
- `StoreWarmUp` (store_warm_up.py) extends that for a system made with `store()`.
- `LabWarmUp` (lab_warm_up.py), for a course kit, reports a failure as a bug in the system.
"""

from collections.abc import Callable, Sequence
from collections.abc import Generator as Coroutine
from dataclasses import replace
from typing import Final

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.input_validation import find_malformed_response
from splitbrain.histories.event import Completion, Event
from splitbrain.histories.history import History
from splitbrain.reports.model.record import Liveness
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.database import READS

from ...checking.runs.writes import WRITES
from ...definition.generators import DONE, Context, Done, Generator, Request, Step, Update, Wait
from ...definition.test import Test
from ...definition.workload import Workload

RETRY_PAUSE_NS: Final = 50 * MILLISECOND
"""The time between a failure and the next try."""
SEE_LOGS: Final = "See the service logs and adapter.log"
SLOW_CLUSTER: Final = "See the servers' logs, or set `starts_within` for a cluster that needs longer"
MAY_BE_REFUSED: Final = frozenset({"dequeue", "put-if"})
"""A correct system may reject these probes: the queue may be empty, or the tag may not match."""

type RequestFactory = Callable[[], Request]
type Script = Coroutine[Request, Completion]
"""Yields one request after another, and is sent the completion of each."""


class WarmUp:
    """The generator of a warm-up. When it is done, `problem` says what did not work; "" if everything did."""

    time_limit: int
    """How long it retries a request, in nanoseconds."""
    problem = ""
    failed_update: Completion | None = None
    """The last attempt of the write or other update that caused the `problem`, if one did."""
    violation: Liveness | None = None
    """Set if the `problem` is the system's failure, and not an error in the setup."""
    is_extra = True
    """Whether its operations come on top of the workload's, and so do not count as tested."""

    def next(self, context: Context) -> Step:
        raise NotImplementedError

    def update(self, update: Update) -> None:
        raise NotImplementedError

    def deadline(self, thread: int, now: int) -> int:
        """Return the deadline of an operation that is invoked now."""
        raise NotImplementedError


class FirstSuccessWarmUp(WarmUp):
    """Sends a user workload's own requests slowly, until one succeeds.

    No requests are added, because the workload may expect to write first, and its probes may fail until it has. For an
    application, the pauses grow over time, because each request may start a program.
    """

    is_extra = False

    def __init__(
        self, requests: Generator, timeout: int, time_limit: int, has_compound_operations: bool = False
    ) -> None:
        self._requests = requests
        self._backs_off = has_compound_operations
        self._advice = SEE_LOGS if has_compound_operations else SLOW_CLUSTER
        self._timeout = timeout
        self.time_limit = time_limit
        self._deadline: int | None = None
        self._retry_at = 0
        self._served = False
        self._failure: Update | None = None

    def next(self, context: Context) -> Step:
        self._deadline = self._deadline or context.now + self.time_limit
        if self._served:
            return DONE
        if context.now >= self._deadline:
            if self._failure is not None:
                self.problem = _not_served("no operation succeeded", self.time_limit, self._failure, self._advice)
                self.failed_update = self._failure.completion
            return DONE
        if context.now < self._retry_at:
            return Wait(self._retry_at)
        step = self._requests.next(context)
        if isinstance(step, Request):
            waited = context.now - (self._deadline - self.time_limit)
            self._retry_at = context.now + max(RETRY_PAUSE_NS, waited // 4 if self._backs_off else 0)
        return step

    def update(self, update: Update) -> None:
        self._requests.update(update)
        if update.completion is None:
            return
        if update.completion.outcome == "ok":
            self._served = True
            self.problem = ""
        else:
            self._failure = update

    def deadline(self, thread: int, now: int) -> int:
        return now + self._timeout


class ProbeWarmUp(WarmUp):
    """Runs in two stages, whose time limits are in nanoseconds.

    1. All clients concurrently retry a write until it succeeds, for up to `time_limit`. `_script` is None.
    2. One client tries each other type of probe, for up to `per_kind` each. `_script` is the coroutine that does so:
       `completion = yield request` sends a request and waits for it.
    """

    def __init__(
        self,
        test: Test,
        workload: Workload,
        probes: Sequence[RequestFactory],
        promised: int | None,
        time_limit: int,
        per_kind: int,
    ) -> None:
        self._workload = workload
        self._probes = probes
        self._serves_all = promised is not None  # With a liveness bound, every client must be served, not just one.
        self._timeout = test.timeout
        self.time_limit = time_limit
        self._per_kind_limit = per_kind
        self._first_writes_deadline: int | None = None
        """When the time for the first writes is over."""
        self._unserved = dict.fromkeys(range(test.clients), 0)
        """The threads without a successful write, and when each may try again."""
        self._failures: dict[int, Update] = {}
        self._successful_write: Update | None = None
        self._events: list[Event] = []
        self._script: Script | None = None
        self._next_request: Request | Done | None = None
        """The script's next request; None while one is open."""
        self._retry_at = 0

    def next(self, context: Context) -> Step:
        if self._script is None:
            step = self._first_write(context)
            if not isinstance(step, Done):
                return step
            self._script = self._after_first_writes()
            self._next_request = next(self._script, DONE)
        if isinstance(self._next_request, Request) and context.now < self._retry_at:
            return Wait(self._retry_at)
        if isinstance(self._next_request, Request):
            request, self._next_request = self._next_request, None
            return request
        return self._next_request or Wait()

    def update(self, update: Update) -> None:
        completion = update.completion
        self._events.append(completion or update.op)
        if completion is None:
            return
        retry_at = completion.time + (0 if completion.outcome == "ok" else self._pause(completion.time))
        if self._script is not None:
            self._retry_at = retry_at
            try:
                self._next_request = self._script.send(completion)
            except StopIteration:
                self._next_request = DONE
        elif completion.outcome != "ok":
            self._unserved[update.thread] = retry_at
            self._failures[update.thread] = update
        else:
            if self._successful_write is None and not self._serves_all:  # Followers may always reject their clients.
                self._first_writes_deadline = completion.time + self._timeout
            self._successful_write = update
            del self._unserved[update.thread]

    def deadline(self, thread: int, now: int) -> int:
        if self._script is not None:
            return now + max(self._timeout, self._per_kind_limit)
        if self._serves_all and self._first_writes_deadline is not None:
            return max(self._first_writes_deadline, now + self._timeout)
        return now + self._timeout

    def _pause(self, now: int) -> int:
        return RETRY_PAUSE_NS

    def _first_write(self, context: Context) -> Step:
        """DONE once no write is open, and all clients were served or the time is over."""
        self._first_writes_deadline = self._first_writes_deadline or context.now + self.time_limit
        free = [thread for thread in context.free if thread in self._unserved]
        if not free or context.now >= self._first_writes_deadline:
            return DONE if len(context.free) == len(context.threads) else Wait()
        thread = min(free, key=self._unserved.__getitem__)
        if context.now < self._unserved[thread]:
            return Wait(self._unserved[thread])
        return replace(self._new_write(), thread=thread)

    def _after_first_writes(self) -> Script:
        if self._successful_write is None or (self._unserved and self._serves_all):
            self.problem = self._describe_failed_writes()
            self.failed_update = self._failures[min(self._unserved)].completion
        else:
            yield from self._probe_other_kinds(self._successful_write)

    def _new_write(self) -> Request:
        """A request from the first probe that writes, or from the last probe if none does."""
        for probe in self._probes:
            if (request := probe()).f in (*WRITES, "txn"):
                break
        return request

    def _describe_failed_writes(self) -> str:
        failure = self._failures[min(self._unserved)]
        if self._successful_write is None:
            return _not_served(f"no {failure.op.f} succeeded", self.time_limit, failure)
        clients = ", ".join(f"c{thread}" for thread in self._unserved)
        served_client = self._successful_write.op.node
        return (
            f"before any fault, no {failure.op.f} from {clients} succeeded within {self.time_limit / SECOND:g} s, "
            f"although one from {served_client} did: {error_text(failure.completion)}. If only a leader accepts "
            "writes, let each client try all of site.servers(); if some clients need not be served, set liveness=None"
        )

    def _probe_other_kinds(self, served: Update) -> Script:
        """Retry each probe type until it works, on the client of a successful write.

        A write follows each failure. If writes keep succeeding while the probe fails, the adapter probably lacks that
        operation, which sets `problem`. If writes fail too, the system is unavailable.
        """
        written = Request(served.op.f, served.op.key, served.op.input)
        for probe in self._probes:
            failing_since: int | None = None  # Since when this type has failed while all writes succeeded.
            write_failed_at: int | None = None  # When a write first failed.
            # The condition only skips the write probe, which has passed already. Other probes loop until they work.
            while (request := after_write(probe(), written)).f != written.f:
                probe_result = yield replace(request, thread=served.thread)
                if _is_acceptable(request, probe_result):
                    break
                write = self._new_write()
                write_result = yield replace(write, thread=served.thread)
                if write_result.outcome != "ok":
                    failing_since = None
                    write_failed_at = write_failed_at or write_result.time
                    if write_result.time - write_failed_at >= self.time_limit:
                        return  # The system has stopped serving, which the run itself will report.
                    continue
                written = write
                failing_since = failing_since or probe_result.time
                if probe_result.time - failing_since >= self._per_kind_limit:
                    self.failed_update = None if request.f in READS else probe_result
                    seconds = self._per_kind_limit / SECOND
                    self.problem = (
                        f"before any fault, no {request.f} succeeded within {seconds:g} s, although "
                        f"each {write.f} did: {error_text(probe_result)}. {self._unsupported_advice(request.f)}"
                    )
                    return
        self.problem = self._describe_malformed()

    def _describe_malformed(self) -> str:
        """Describe the first response that is malformed for its operation type, or return ""."""
        history = History.from_events(self._events)
        if (error := find_malformed_response(self._workload.checkers, history, Budget())) is None:
            return ""
        return f"before any fault, {error}. {self._unsupported_advice(history.operations[error.operation].f)}"

    def _unsupported_advice(self, f: str) -> str:
        return f"The workload {self._workload.name} sends {f}: handle it in `invoke`, or choose another --workload"


def after_write(request: Request, written: Request) -> Request:
    """Adapt the request to read or replace the value just written, so that a correct system must accept it."""
    if request.f == "cas" and isinstance(request.input, tuple):
        return replace(request, key=written.key, input=(written.input, request.input[1]))
    return replace(request, key=written.key) if request.f in READS and request.key is not None else request


def _is_acceptable(request: Request, completion: Completion) -> bool:
    return completion.outcome == "ok" or (completion.outcome == "fail" and request.f in MAY_BE_REFUSED)


def _not_served(problem: str, limit: int, failure: Update, advice: str = SLOW_CLUSTER) -> str:
    return (
        f"before any fault, {problem} within {limit / SECOND:g} s; the last {failure.op.f} of {failure.op.node} ended "
        f"with: {error_text(failure.completion)}. {advice}"
    )


def error_text(completion: Completion | None) -> str:
    return (completion and completion.error) or "no reason given"
