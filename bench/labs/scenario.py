"""The API for lab cases: operations, faults, simulated time and assertions."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import count
from textwrap import shorten
from typing import Any, Final, NoReturn

from splitbrain.checkers.models.values import format_model_value, same
from splitbrain.errors import UsageError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Fault, Trigger, Unit
from splitbrain.nemesis.topology import split
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.violation import HANDOUT
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import stream

from ..definition.generators import Request
from ..definition.test import Test
from ..runner.runner import Runner
from ..runtimes.actions import Action, Arm, Completed, Inject, InvariantBroken, Invoke, Undo
from ..runtimes.node_simulator.runtime import Simulation
from ..runtimes.runtime import Runtime

OPERATION_TIMEOUT_MS: Final = 10_000
POLL_INTERVAL_MS: Final = 5
"""The interval at which nodes are polled, in milliseconds."""


class _CaseFailedError(Exception):
    """Ends a script. The runner has the reason."""


def run_script(
    script: Callable[[Scenario], None],
    rules: Callable[[Scenario], Callable[[], None]] | None,
    runner: Runner,
    runtime: Runtime,
    test: Test,
) -> None:
    """Run a script until it ends or a requirement fails."""
    if not isinstance(runtime, Simulation):
        raise UsageError("a lab case runs only in simulated mode")
    scenario = Scenario(runner, runtime, test)
    try:
        scenario.wait(10)
        if rules:
            scenario.watchers.append(rules(scenario))
        script(scenario)
    except _CaseFailedError:
        pass
    runner.end(runtime.now)


class Scenario:
    """A running case. Times are milliseconds of simulated time, and clients are numbered from 0.

    The history is checked after the case, so a script need not verify responses. `watchers` are called whenever time
    advances, at least every `POLL_INTERVAL_MS`.
    """

    def __init__(self, runner: Runner, simulation: Simulation, test: Test) -> None:
        self.servers = list(simulation.roles())
        self.clients = range(test.clients)
        self.random = stream(test.seed, "case")
        self.answers: dict[int, Value] = {}  # The output of each completed operation, by its number.
        self.watchers: list[Callable[[], None]] = []
        self.simulation = simulation
        self._runner = runner
        self._open: dict[int, Invocation] = {}  # by client
        self._busy: dict[int, tuple[Callable[[int], Request], float, float]] = {}
        """The `request`, `pause` and `within` arguments of `busy`, by client."""
        self._counts_at_invocation: dict[int, tuple[int, int]] = {}
        self._next_request_times: dict[int, float] = {}
        self._active_faults: list[int] = []
        self._fault_ids, self._words = count(), count(1)

    # Time and assertions

    @property
    def now(self) -> float:
        return self.simulation.now / MILLISECOND

    def wait(self, ms: float, until: Callable[[], object] = lambda: False) -> bool:
        """Advance time by `ms`, or until the condition holds. Return whether it holds."""
        end = self.simulation.now + round(ms * MILLISECOND)
        while not until():
            if self.simulation.now >= end:
                return False
            self._advance(min(end, self.simulation.now + POLL_INTERVAL_MS * MILLISECOND))
            self._keep_busy()
        return True

    def require(self, condition: object, sentence: str, node: str = "") -> None:
        """Fail the case with this sentence unless the condition holds. `node` is the node to look at."""
        if not condition:
            self.fail(sentence, node)

    def fail(self, sentence: str, node: str = "") -> NoReturn:
        """Fail the case."""
        # An unmet requirement is recorded as a violation of an invariant named "handout".
        self._runner.handle(InvariantBroken(HANDOUT, sentence, node or self.servers[0]), self.simulation.now)
        raise _CaseFailedError

    # Operations

    def word(self) -> str:
        """Return a string that is unique within the case."""
        return f"{next(self._words)} "

    def invoke(self, f: str, key: Value = "x", input: Value = None, client: int = 0) -> Invocation:
        """Start an operation, after waiting for the client's previous one to complete."""
        if client in self._open:
            self.finish(self._open[client])
        op = self._open[client] = self._runner.invoke(Request(f, key, input, client), self.simulation.now)
        self._counts_at_invocation[op.operation] = self._message_counts(op)
        self.simulation.perform(Invoke(client, op))
        return op

    def finish(
        self, *ops: Invocation, within: float = OPERATION_TIMEOUT_MS, unless: Callable[[], object] = lambda: False
    ) -> None:
        """Require these operations (default: all open ones) to complete in time, or `unless` to become true first."""
        ops = ops or tuple(self._open.values())
        if not self.wait(within, lambda: all(op.operation in self.answers for op in ops) or unless()):
            self._fail_on_timeout(next(op for op in ops if op.operation not in self.answers), within)

    def ask(self, f: str, key: Value = "x", input: Value = None, client: int = 0) -> Value:
        """Invoke an operation, require it to complete, and return its output."""
        op = self.invoke(f, key, input, client)
        self.finish(op)
        return self.answers[op.operation]

    def expect(self, output: Value, f: str, key: Value = "x", input: Value = None, client: int = 0) -> None:
        """Invoke an operation, and require this output."""
        op = self.invoke(f, key, input, client)
        self.finish(op)
        got = self.answers[op.operation]
        self.require(
            same(got, output), f"{_format_operation(op)}: expected {output!r:.80}, got {got!r:.80}", f"c{client}"
        )

    def append(self, key: str = "x", client: int = 0) -> Invocation:
        """Begin to append a new word."""
        return self.invoke("append", key, self.word(), client)

    def silence(self, ops: Iterable[Invocation], ms: float, although: str) -> None:
        """Require that none of the operations completes within `ms`."""
        ops = list(ops)
        self.wait(ms, lambda: any(op.operation in self.answers for op in ops))
        for op in ops:
            self.require(
                op.operation not in self.answers,
                f"{_format_operation(op)} got a response, although {although}",
                str(op.node),
            )

    def busy(
        self, request: Callable[[int], Request], clients: Iterable[int] = (), *, pause: float = 20, within: float = 0
    ) -> None:
        """Keep clients (default: all) sending requests until `rest`. `within` is an optional timeout for each."""
        self._busy |= dict.fromkeys(clients or self.clients, (request, pause, within))

    def rest(self) -> None:
        """Stop the busy clients, and require all open operations to complete."""
        self._busy.clear()
        self.finish()

    # Faults

    def inject(self, family: Family, *nodes: str, **fields: Any) -> int:
        """Begin a fault at these nodes (default: all), or at the trigger `at`. Returns its number, for `heal`."""
        on = ",".join(nodes or self.servers)
        fault = Fault(
            unit=next(self._fault_ids), family=family, lasts=0, on=on, **{"at": self.simulation.now, **fields}
        )
        self._active_faults.append(fault.unit)
        self._perform(Arm(fault) if isinstance(fault.at, Trigger) else Inject(fault))
        return fault.unit

    def heal(self, *faults: int) -> None:
        """End these faults, by default all. Killed servers start again."""
        for unit in [fault for fault in self._active_faults if fault in faults or not faults]:
            self._active_faults.remove(unit)
            self._perform(Undo(unit))

    def kill(self, *servers: str) -> int:
        """Kill these servers, by default all."""
        return self.inject("kill", *servers)

    def restart(self, *servers: str) -> None:
        """Kill these servers, by default all, and start them again at once."""
        self.heal(self.kill(*servers))

    def tear(self, *servers: str, seen: int = 1 << 60) -> int:
        """Kill the first of these servers (default: all) whose handler writes more than once, between two writes.

        With `seen`, only write sequences that have occurred at most that many times since the first `tear` qualify.
        """
        trigger = Trigger(moment="writes", n=seen, node=",".join(servers or self.servers))
        return self.inject("kill", "trigger", at=trigger)  # The target "trigger" is the server at which it fires.

    def cut(self, *servers: str) -> int:
        """Separate these servers from the other servers. Clients reach all."""
        return self.inject("partition", *servers, shape="isolate")

    def isolate(self, *nodes: str) -> int:
        """Separate these servers and clients from all other nodes."""
        return self.inject("partition", *nodes, shape="isolate-fully")

    def separate(self, some: Sequence[str], others: Sequence[str]) -> int:
        """Cut only the links between two sets of nodes."""
        fault = Fault(
            unit=next(self._fault_ids),
            family="partition",
            at=self.simulation.now,
            lasts=0,
            on=",".join(some),
            shape="link",
        )
        self._active_faults.append(fault.unit)
        # Inject the fault with its cut links (`grudge`) already resolved.
        self.simulation.begin(Unit(fault=fault, grudge=split(some, others), chosen=tuple(some)))
        self._advance(self.simulation.now)
        return fault.unit

    def lose_replies(self, *nodes: str) -> int:
        """Drop replies from servers to clients. If nodes are passed, only their messages are affected."""
        return self.inject("messages.loss", *nodes, shape="replies", rate=1.0)

    def duplicate(self, rate: float, ms: int, shape: str = "") -> int:
        """Redeliver a fraction `rate` of the messages, up to `ms` later."""
        return self.inject("messages.duplicate", rate=rate, delay=ms * MILLISECOND, shape=shape)

    def unreliable(self, rate: float = 0.1, shape: str = "") -> list[int]:
        """Drop, duplicate and delay (by up to 30 ms) messages, each with probability `rate`."""
        late = self.inject("messages.delay", rate=rate, delay=30 * MILLISECOND, shape=shape)
        return [late, self.inject("messages.loss", rate=rate, shape=shape), self.duplicate(rate, 100, shape)]

    # Observations

    def down(self) -> list[str]:
        """The servers that are killed."""
        up = self.simulation.nodes
        return [name for name in self.servers if name not in up]

    def having(self, role: str, among: Iterable[str] = ()) -> list[str]:
        """The servers that are up and report this role."""
        roles = self.simulation.roles()
        return [name for name in among or self.servers if roles.get(name) == role]

    def only(self, role: str, among: Iterable[str] = ()) -> str:
        """Require exactly one of the servers to report this role within 5 s, and return it."""
        among = list(among or self.servers)
        if not self.wait(5000, lambda: len(self.having(role, among)) == 1):
            holders = " and ".join(self.having(role, among)) or "none"
            self.fail(
                f"role() must be {role!r} on exactly one of {', '.join(among)} within 5 s; got {holders}", among[0]
            )
        return self.having(role, among)[0]

    def others(self, *servers: str) -> list[str]:
        """The other servers, in random order."""
        rest = [name for name in self.servers if name not in servers]
        return self.random.sample(rest, len(rest))

    def probes(self, types: Mapping[str, type | tuple[type, ...]]) -> dict[str, dict[str, Any]]:
        """Return the `probe()` result of each running server, and require entries of these types."""
        nodes: dict[str, Any] = self.simulation.nodes
        results = {name: nodes[name].probe() for name in self.servers if name in nodes}
        for name, probe in results.items():
            for key, kind in types.items():
                # The default is `...`, so that a missing key fails even where None is allowed.
                if not isinstance(probe, dict) or not isinstance(probe.get(key, ...), kind):
                    self.fail(
                        f"probe() of {name} returned {probe!r:.100}, but the handout requires a valid {key!r}", name
                    )
        return results

    def require_small(self, servers: Iterable[str], kilobytes: int, after: str) -> None:
        """Require each server's memory and disk to total at most `kilobytes`."""
        for name in servers:
            size = self.simulation.size(name) // 1000
            self.require(size <= kilobytes, f"{name} holds {size:,} kB {after} (limit: {kilobytes} kB)", name)

    def _perform(self, action: Action) -> None:
        self.simulation.perform(action)
        self._advance(self.simulation.now)

    def _advance(self, until: int) -> None:
        for report in self.simulation.advance(until):
            self._runner.handle(report, self.simulation.now)
            if isinstance(report, InvariantBroken):
                raise _CaseFailedError
            if isinstance(report, Completed):
                client = next(client for client, op in self._open.items() if op.operation == report.operation)
                op = self._open.pop(client)
                self.answers[op.operation] = report.output
                if report.outcome != "ok":
                    completion = f"{_format_operation(op)} completed as {report.outcome!r}"
                    self.fail(f"{completion}, but a client must retry until it is 'ok'", str(op.node))
        for watcher in self.watchers:
            watcher()

    def _keep_busy(self) -> None:
        for client, (request, pause, within) in self._busy.items():
            op = self._open.get(client)
            if op is None and self.now >= self._next_request_times.get(client, 0):
                self._next_request_times[client] = self.now + self.random.uniform(0, 2 * pause)
                next_request = request(client)
                self.invoke(next_request.f, next_request.key, next_request.input, client)
            elif op is not None and 0 < within < self.now - op.time / MILLISECOND:
                self._fail_on_timeout(op, within)

    def _message_counts(self, op: Invocation) -> tuple[int, int]:
        """The numbers of messages so far from the operation's client, and to it."""
        return self.simulation.sent([str(op.node)], self.servers), self.simulation.sent(self.servers, [str(op.node)])

    def _fail_on_timeout(self, op: Invocation, within: float) -> NoReturn:
        requests, replies = map(
            int.__sub__, self._message_counts(op), self._counts_at_invocation[op.operation], strict=False
        )
        roles = ", ".join(
            f"{name} {role}" for name, role in self.simulation.roles().items() if role not in ("", "follower")
        )
        faults = ", ".join(
            f"{effect.family} {effect.detail}" for effect in self.simulation.effects if effect.stopped is None
        )
        self.fail(
            f"{_format_operation(op)} got no response within {within / 1000:g} s; "
            f"since its invocation the client has sent {pluralize(requests, 'message')}, "
            f"and the servers have sent it {replies:,} "
            f"({roles and f'roles: {roles}; '}faults still active: {faults or 'none'})",
            str(op.node),
        )


def _format_operation(op: Invocation) -> str:
    arguments = ", ".join(
        shorten(format_model_value(value), 60, placeholder="…") for value in (op.key, op.input) if value is not None
    )
    return f"{op.f}({arguments}) by {op.node} at {op.time / 1e9:.3f} s"
