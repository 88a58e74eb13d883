"""`Workload` defines the operations that clients request, and the checkers for the resulting history."""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from splitbrain.checkers.checker import Checker, model_in
from splitbrain.checkers.models.model import Model
from splitbrain.errors import ContractError
from splitbrain.histories.argument_errors import argument_error
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.tracebacks import is_programming_error, line_of
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.database import READS
from splitbrain.systems.random_streams import stream

from .generators import Generator, Request
lazy from .catalogue import is_users
lazy from .test import Test


@dataclass(frozen=True)
class Calls:
    """The client requests for each phase of a run.

    Args:
        faults: The generator for the main phase, during fault injection. The runner applies the rate and the limit.
        probes: One request factory per operation type. After fault injection, each must succeed for every client.
        final: The last requests, or a finite generator of them. Failed reads are retried, and a run does not
            pass if a written key stays unread. A generator must retry its own reads that name a `thread`.
        settle: Nanoseconds between the recovery of all clients and the final requests.
        warms_up: Whether faults on external servers wait for the first successful request.
        write_to: Creates a write to the given key, or returns None to skip the key. After the final requests, each
            written key must accept one. If all checkers have models, the default takes overwrites from `probes`.
    """

    faults: Generator
    probes: tuple[Callable[[], Request], ...]
    final: tuple[Request, ...] | Generator = ()
    settle: int = 0
    warms_up: bool = True
    reconfigure: Callable[[], Request] | None = None
    """Creates a request that moves data between servers. A walk sends these during failovers."""
    write_to: Callable[[Value], Request | None] | None = None
    _last_probes: tuple[Callable[[], Request], ...] = field(default=(), kw_only=True)
    """Like `probes`, but after the final requests, because they could otherwise repair what those should find."""


@dataclass(frozen=True, repr=False)
class Workload:
    """The requests that clients send to a system, and the checkers for the resulting history.

    `calls(test, random)` is called once per run. `interval` is the mean time between invocations during fault
    injection, in nanoseconds. `weaker` maps weaker consistency levels to their checkers.
    """

    name: str
    summary: str
    calls: "Callable[[Test, random.Random], Calls]"  # noqa: UP037
    checkers: tuple[Checker, ...]
    interval: int = 30 * MILLISECOND
    weaker: Mapping[str, tuple[Checker, ...]] = field(default_factory=dict)
    script: Callable[..., None] | None = None
    """Drives the whole run instead of `calls` and the fault schedule. Receives the runner, runtime and test."""
    expires: bool = False
    """Whether skipping time may legitimately change data or responses, for example through retention."""
    # The last two fields are for applications: compose files whose operations are the user's test programs.
    measure_suite: "Callable[[Test], Test | None] | None" = None  # noqa: UP037
    """If the test is one long operation, returns a test that runs only that operation, without faults."""
    sudden_ends: float = 0
    """The fraction of an application's runs that may go from the faults straight to the checks."""

    def of(self, test: Test, promised: str = "") -> Workload:
        """The workload with the checkers for the test's option `consistency`, or else for the promised level."""
        level = dict(test.options).get("consistency", promised)
        return replace(self, checkers=self.weaker.get(level, self.checkers))

    def __post_init__(self) -> None:
        """Raise UsageError if a checker lacks `name` or `check`."""
        object.__setattr__(self, "checkers", tuple(self.checkers))
        for checker in self.checkers:
            if not callable(getattr(checker, "check", None)) or not hasattr(checker, "name"):
                instead = "for example, use splitbrain.linearizable('register')"
                raise argument_error("a checker must have a `name` and a `check` method", checker, instead)

    def __repr__(self) -> str:
        return f"<Workload: {self.name}, {self.summary}>"

    def calls_of(self, test: Test) -> Calls:
        """The requests of a run. Raises ContractError for a mistake in the user's `calls`."""
        subject = f"the `calls` of workload {test.workload}"
        try:
            calls = self.calls(test, stream(test.seed, "workload", "calls"))
        except Exception as error:
            if not is_users(test.workload) or not is_programming_error(error):
                raise
            raise ContractError(f"{subject} raised {type(error).__name__}: {error} ({line_of(error)})") from error
        if not isinstance(calls, Calls):
            raise ContractError(f"{subject} returned {calls!r:.80}, not a splitbrain.Calls")
        return calls

    def changes_nothing(self, op: Invocation) -> bool:
        """Whether the operation is certainly read-only, so that an unknown outcome does not matter.

        The name is not enough, because a custom `get` may change state. The workload's models must classify it as a
        read. Without models, a built-in checker must handle it, because those treat such names as reads.
        """
        if op.f not in READS:
            return False
        if models := [*filter(None, map(model_in, self.checkers))]:
            return all(_is_read(model, op) for model in models)
        return any(type(checker).__module__.startswith("splitbrain.") for checker in self.checkers)

    def pace(self, test: Test) -> int:
        """The mean time between two invocations of the fault phase of a test (nanoseconds)."""
        return self.interval if test.rate is None else max(1, SECOND // test.rate)

    def lasts(self, test: Test) -> int:
        """How long the fault phase of a test is expected to be (nanoseconds)."""
        # The user passed `operations` but no `time`, so the default time limit does not apply.
        if test.is_counted:
            return test.operations * self.pace(test)
        return test.time if test.requests else min(test.time, test.operations * self.pace(test))


def _is_read(model: Model, op: Invocation) -> bool:
    """Query `model.is_read`. A bundled model may treat `get` and `read` as synonyms."""
    # For a name that the model only accepts as a synonym (`others`), ask about its own read operations.
    names = READS & model.functions if op.f in model.others else {op.f}
    candidates = (Operation(process=op.process, f=f, key=op.key, input=op.input, call=0) for f in names)
    try:
        return any(map(model.is_read, candidates))
    except Exception:  # The checker reports a model that raises.
        return False


def key_names(test: Test) -> tuple[str, ...]:
    """The keys of a test: x, y, z, then k3, k4, …"""
    return tuple(map(key_name, range(test.keys)))


def key_name(index: int) -> str:
    return "xyz"[index] if index < 3 else f"k{index}"
