"""Records three concurrent clients of an atomic store, in the ways in which real recorders differ."""

from collections import defaultdict
from dataclasses import dataclass
from heapq import heappop, heappush
from itertools import count
from random import Random

from .specifications.specification import ACK, Call

CLIENTS = 3
FIRST_VALUE = 1001
"""Written values count up from here, which distinguishes them from offsets, versions and status codes."""
TICK_NS = 1000
"""The resolution of a coarse clock. No operation takes longer."""
SETTLED_NS = 10**11
"""The time of the first final read, which is long after all other operations."""
SEQUENTIAL_GAP_NS = 10 * TICK_NS


@dataclass(frozen=True)
class Profile:
    """The habits of a recorder and its clients.

    Attributes:
        fault_rate: The share of operations that fail or time out.
        has_ties: Whether times are rounded down to ticks.
        reuses_processes: Whether a client keeps its number after a timeout.
        has_late_effects: Whether an operation that timed out may take effect between two final reads.
        retries: Whether a client repeats an unsuccessful request.
        repeats_values: Whether clients write the same two values again and again.
        special_values: Values that are written once each, although they resemble a missing value.
        acknowledgement: The response to an update that has no result.
    """

    name: str
    fault_rate: float = 0.4
    keys: tuple = ("x",)
    has_ties: bool = False
    reuses_processes: bool = False
    has_late_effects: bool = False
    retries: bool = False
    repeats_values: bool = False
    special_values: tuple = ()
    acknowledgement: object = None
    lengths: range = range(5, 12)

    @property
    def is_unambiguous(self):
        """Whether each value identifies its write, and no acknowledgement resembles a result."""
        has_status_codes = type(self.acknowledgement) is int
        return not (self.retries or self.repeats_values or self.special_values or has_status_codes)


PROFILES = (
    Profile("plain", fault_rate=0),
    Profile("faults"),
    Profile("keys", keys=("x", 0)),
    Profile("reused-processes", reuses_processes=True),
    Profile("late-effects", has_late_effects=True),
    Profile("retries", retries=True),
    Profile("repeated-values", repeats_values=True),
    Profile("falsy-values", special_values=(0, "", False)),
    Profile("null-value", special_values=(None,)),
    Profile("true", fault_rate=0.1, acknowledgement=True),
    Profile("ok", fault_rate=0.1, acknowledgement="OK"),
    Profile("row-counts", fault_rate=0, acknowledgement=1),
    Profile("http-statuses", fault_rate=0, acknowledgement=200),
    Profile("ties", fault_rate=0, has_ties=True),
    Profile("ties-keys", has_ties=True, keys=("x", 0)),
    Profile("ties-reused-processes", has_ties=True, reuses_processes=True),
)
LONG_PROFILES = (
    # From 500 operations, linearizability is decided on columns.
    Profile("long", fault_rate=0.01, keys=tuple("wxyz"), lengths=range(520, 600)),
    Profile("long-ties", fault_rate=0.01, keys=tuple("wxyz"), has_ties=True, lengths=range(520, 600)),
)
SAMPLED_PROFILE = Profile(
    "sampled", fault_rate=0.01, keys=tuple(range(50)), has_ties=True, reuses_processes=True, lengths=range(5000, 5001)
)
"""From 500 kB, the fields of a file are inferred from a sample of its records."""


class Recorder:
    """Runs clients against one specification. An operation that times out takes effect in time, late or never.

    `states` has the state of each object, and can be changed between steps to simulate a defect.
    """

    def __init__(self, specification, profile, seed):
        self.random = Random(seed)
        self.process = 0
        self.keys = profile.keys if specification.has_keys else (None,)
        self.states = defaultdict(lambda: specification.initial)
        self._specification = specification
        self._profile = profile
        self._values = count(FIRST_VALUE)
        self._special_values = list(profile.special_values)
        self._calls = []
        self._effects = []  # A heap of (time, call id).
        self._now = 0

    def new_value(self):
        if self._special_values and self.random.random() < 0.5:
            return self._special_values.pop(self.random.randrange(len(self._special_values)))
        if self._profile.repeats_values:
            return FIRST_VALUE + self.random.randrange(2)
        return next(self._values)

    def run_clients(self):
        """Send random requests from concurrent clients."""
        profile = self._profile
        keeps_process = profile.reuses_processes or self._specification.keeps_process
        clients = [(process, process, None) for process in range(CLIENTS)]  # (next start, process, request to retry)
        for _ in range(self.random.choice(profile.lengths)):
            start, self.process, retry = heappop(clients)
            self._advance_to(start)
            key, request = retry or self._draw()
            call = self._invoke(self.process, key, request, self._draw_outcome())

            process = self.process if keeps_process or call.outcome != "info" else self.process + CLIENTS
            retry = (key, request) if profile.retries and call.outcome != "ok" else None
            heappush(clients, (call.end + self._duration(TICK_NS // 3), process, retry))
        self._advance_to(self._now + SEQUENTIAL_GAP_NS)

    def send(self, request, key, process=None, outcome="ok"):
        """Complete one request while no other is open. By default it comes from a new client."""
        process = 10_000 + len(self._calls) if process is None else process
        self._invoke(process, key, request, outcome)
        self._advance_to(self._now + SEQUENTIAL_GAP_NS)

    def finish(self, process=None):
        """Read all keys, and return the recorded calls."""
        self._advance_to(SETTLED_NS)
        for key in self.keys:
            for request in self._specification.final:
                self.send(request, key, process)
        tick = TICK_NS if self._profile.has_ties else 1
        return [call._replace(start=call.start // tick * tick, end=call.end // tick * tick) for call in self._calls]

    def _draw(self):
        key = self.random.choice(self.keys)
        return key, self._specification.draw(self, self.states[self._specification.object_of(key)])

    def _draw_outcome(self):
        has_fault = self.random.random() < self._profile.fault_rate
        return self.random.choice(("info", "fail")) if has_fault else "ok"

    def _duration(self, limit):
        """Return a multiple of the number of clients, so that the exact times of two clients are never equal."""
        return self.random.randrange(CLIENTS, limit, CLIENTS)

    def _invoke(self, process, key, request, outcome):
        f, argument = request
        end = self._now + self._duration(TICK_NS)
        call = Call(len(self._calls), process, f, key, argument, None, outcome, self._now, end)
        self._calls.append(call)

        effect_time = self.random.uniform(call.start, call.end)
        if outcome == "info":
            late = SETTLED_NS + SEQUENTIAL_GAP_NS // 2 if self._profile.has_late_effects else end + TICK_NS
            effect_time = self.random.choice((effect_time, late, None))
        if outcome != "fail" and effect_time is not None:
            heappush(self._effects, (effect_time, call.id))
        return call

    def _advance_to(self, time):
        self._now = time
        while self._effects and self._effects[0][0] <= time:
            _, call_id = heappop(self._effects)
            self._calls[call_id] = self._apply(self._calls[call_id])

    def _apply(self, call):
        """Let the call take effect, and return it with the response that its client receives."""
        name = self._specification.object_of(call.key)
        result = self._specification.apply(self.states[name], call)
        if result is None:
            return call if call.outcome == "info" else call._replace(outcome="fail")
        output, self.states[name] = result
        if call.outcome == "info":
            return call
        return call._replace(output=self._profile.acknowledgement if output is ACK else output)
