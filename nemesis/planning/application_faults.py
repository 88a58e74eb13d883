"""Generates everyday faults for an application: interdependent services, such as an API, a worker and a database.

Each fault affects one request or one server while the rest keep running. For example, losing the response to a payment
shows whether the caller's retry pays twice. The seed selects a style:

    races    Requests and responses are delayed, so that others overtake them.
    mishaps  They are also lost, and servers are killed or redeployed mid-request, or killed during their first start.

A race may leave a stale cache or row, but any later write repairs it before the checks see it. Some runs therefore end
with *stragglers*: writes that are held until all other requests have finished. The checks then follow immediately.

These properties of the test shape the plan:

    suite           set if the workload is one long operation, such as a test suite
    open_ended      the user set no `--time`, so the plan may lengthen the run
    time            the limit of the fault phase
    expected_time   its length at the workload's usual pace
"""

from collections.abc import Collection, Iterator
from dataclasses import replace
from random import Random
from typing import Any, Final

from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.random_streams import stream

from ..family import Family
from ..fault import ANY_CLASS, Fault, Trigger, TriggerEvent
from ..plan import Outline, Plan
from ..sampling import log_uniform
from ..selection import limit
from .long_faults import CALM_RANGE_NS, long_faults
from .parameters import Parameters

STYLES: Final = ("other", "mishaps", "races", "mishaps", "races")
"""Seeds rotate through the styles, because a search can afford few runs. `other` uses long or dense faults."""
DELAY_COUNT, LOSS_COUNT, KILL_COUNT = 24, 8, 3
"""The number of each of these faults in a run of length `USUAL_RUN_NS`."""
USUAL_RUN_NS: Final = 30 * SECOND
SHORT_DELAY_NS: Final = (700 * MILLISECOND, 2 * SECOND)
LONG_DELAY_NS: Final = (2 * SECOND, 20 * SECOND)
"""Delay ranges. A short delay lets another request overtake, and a long one outlasts a timeout or a lease."""
RESPONSE_DELAY_NS: Final = 300 * MILLISECOND
RACES_LENGTH_FACTOR: Final = 2
"""Without `--time`, a `races` run is longer by this factor. It restarts nothing, so startup dominates its cost."""
LONG_SHARE: Final = 1 / 3  # The share of long delays, in runs that have them.
REQUEST_WAIT_NS: Final = 6 * SECOND
"""How long a fault waits for a matching request."""
DOWNTIME_RANGE_NS: Final = (100 * MILLISECOND, 2 * SECOND)
DEPLOY_INTERVAL_NS: Final = 2 * SECOND
FIRST_WRITES: Final = 8
"""A kill during the first start comes within this many writes."""
STRAGGLER_LEADS_NS: Final = (8 * SECOND, 2 * SECOND)
"""How long before the end each straggler may start. The earlier one is also released later, so it arrives last."""


def is_everyday(test: Parameters) -> bool:
    """Return whether the seed gets everyday faults. A suite always does, because other faults would come too late."""
    return bool(test.suite) or _style(test) != "other"


def everyday_plan(test: Parameters, names: Collection[str]) -> Plan:
    """Generate the plan of a run with default faults, using only the fault types in `names`."""
    has_mishaps = _style(test) != "races"
    if not has_mishaps and test.open_ended and not test.suite and test.expected_time == test.time:
        test = replace(test, time=RACES_LENGTH_FACTOR * test.time, expected_time=RACES_LENGTH_FACTOR * test.time)
    builder = _FaultBuilder(test, names, first=0)
    # `sudden_ends` is the share of runs that the workload lets go from the faults straight to its checks.
    ends_with_checks = not test.suite and builder.random.random() < test.sudden_ends / (2 if has_mishaps else 1)
    if ends_with_checks:
        builder.add_stragglers()
    builder.add_delays(with_long=has_mishaps)
    builder.add_pause()
    if has_mishaps:
        builder.add_losses()
        builder.add_kills()
        builder.add_deployment()
        builder.add_kills_in_first_start()
    may_extend = has_mishaps and test.open_ended and not (ends_with_checks or test.suite)
    time = builder.add_long_fault() if may_extend else test.time
    return Plan(tuple(builder.faults), Outline(time, ends_with_checks=ends_with_checks))


def named_faults(test: Parameters, names: Collection[str], first: int) -> tuple[Fault, ...]:
    """Generate the request faults and rolling deploys among `names`, with ids from `first`."""
    builder = _FaultBuilder(test, names, first)
    builder.add_delays(with_long=True)
    builder.add_losses()
    builder.add_deployment()
    return tuple(builder.faults)


def _style(test: Parameters) -> str:
    return STYLES[test.seed % len(STYLES)]


class _FaultBuilder:
    """Builds the list `faults`, with ids from `first`. Its methods skip fault types that are not in `names`."""

    def __init__(self, test: Parameters, names: Collection[str], first: int) -> None:
        self.faults: list[Fault] = []
        self.random: Random = stream(test.seed, "nemesis", "everyday faults")
        self._test = test
        self._names = names
        self._first = first
        self._length = test.expected_time  # Random start times lie within this time.

    def add_stragglers(self) -> None:
        """Add stragglers, and make the other faults start before them, so that clients are free."""
        end = self._length
        self._length = max(self._length // 2, self._length - STRAGGLER_LEADS_NS[0])
        if "requests.delay" not in self._names:
            return
        for lead in STRAGGLER_LEADS_NS:
            at = max(self._length, end - int(self.random.uniform(0.5, 1) * lead))
            rate = self.random.choice((0, 1))  # 0 holds one matching request, and 1 holds all of them.
            # It ends `lead // 5` after the fault phase. `ANY_CLASS` becomes an observed request type when it starts.
            self._add("requests.delay", at, end + lead // 5 - at, type=ANY_CLASS, shape="requests", rate=rate)

    def add_delays(self, *, with_long: bool) -> None:
        for at in self._start_times("requests.delay", DELAY_COUNT // 2 if with_long else DELAY_COUNT):
            delay = self._sample_duration(
                LONG_DELAY_NS if with_long and self.random.random() < LONG_SHARE else SHORT_DELAY_NS
            )
            shape = self.random.choice(("requests", "replies") if with_long else ("requests",) * 3 + ("replies",))
            self._add("requests.delay", at, REQUEST_WAIT_NS + delay, type=self._request_type, shape=shape, delay=delay)

    def add_losses(self) -> None:
        """Add losses. Prefer responses, because the caller may then retry a request that has taken effect."""
        for at in self._start_times("requests.loss", LOSS_COUNT):
            shape = self.random.choice(("requests", "replies", "replies"))
            self._add("requests.loss", at, REQUEST_WAIT_NS, type=self._request_type, shape=shape)

    def add_pause(self) -> None:
        """Add pauses. Unlike request faults, they also affect services that share only files."""
        for at in self._start_times("pause", 1):
            self._add("pause", at, self._sample_duration(SHORT_DELAY_NS), on="one")

    def add_kills(self) -> None:
        """Add kills, mostly of a server that is waiting for a response."""
        servers = [name for group in self._groups("kill") for name in group]
        for at in self._start_times("kill", KILL_COUNT):
            start = self._trigger_at_response(",".join(servers), at, "caught")
            self._add("kill", start, self._sample_duration(DOWNTIME_RANGE_NS), on="one" if start == at else "trigger")
        for at in self._start_times("kill", 1):  # A database awaits no responses, so it needs a timed kill.
            self._add("kill", at, self._sample_duration(DOWNTIME_RANGE_NS), on="one")

    def add_deployment(self) -> None:
        """Add rolling deploys, each of which restarts the servers of one group in turn.

        Each group is twice as likely as the one that starts before it: late groups depend on the others, and are a
        team's own code.
        """
        groups = self._groups("deploy")
        if not groups:
            return
        for at in self._start_times("deploy", 1):
            [[first, *others]] = self.random.choices(groups, [2**index for index in range(len(groups))])
            early = at // (1 + len(others))  # so that the run has time for the other replicas
            start = early if self._test.suite else self._trigger_at_response(f"{first} > all", early, "stop")
            unit = self._add("deploy", start, DOWNTIME_RANGE_NS[0], on=first)
            for name in others:
                unit = self._add(
                    "deploy",
                    Trigger(moment="stop", follows=unit, wait=DEPLOY_INTERVAL_NS),
                    DOWNTIME_RANGE_NS[0],
                    on=name,
                )

    def add_kills_in_first_start(self) -> None:
        if "kill" in self._names:
            for writes in sorted(self.random.sample(range(1, FIRST_WRITES + 1), KILL_COUNT)):
                self._add("kill", Trigger(moment="first_start", n=writes), DOWNTIME_RANGE_NS[0], on="trigger")

    def add_long_fault(self) -> int:
        """Add a long fault and return the new end time. It comes last, so that no restart revives a stuck worker."""
        if (plan := long_faults(self._test)) is None:
            return self._test.time
        fault = max(plan.faults, key=lambda fault: fault.lasts)
        at = self._test.time + REQUEST_WAIT_NS
        self._add(fault.family, at, fault.lasts, on=fault.on, shape=fault.shape)
        return at + fault.lasts + CALM_RANGE_NS[0]  # Leave some fault-free time after it.

    @property
    def _request_type(self) -> str:
        """The `type` for request faults. A suite seldom repeats a request, so its faults match any type."""
        return "" if self._test.suite else ANY_CLASS

    def _trigger_at_response(self, on: str, at: int, moment: TriggerEvent) -> int | Trigger:
        """Add a response delay on these links, and return a trigger that fires in the middle of the caller's work.

        `caught` fires while the response is in flight. `stop` fires when it has arrived, or if none came in time.
        Without request delays, return the time `at`.
        """
        if "requests.delay" not in self._names:
            return at
        unit = self._add(
            "requests.delay",
            at,
            REQUEST_WAIT_NS,
            on=on,
            type=self._request_type,
            shape="replies",
            delay=RESPONSE_DELAY_NS,
        )
        return Trigger(moment=moment, follows=unit, after=at)

    def _groups(self, family: Family) -> list[list[str]]:
        """Return the servers of each group that tolerates this fault type, in startup order."""
        groups = self._test.groups
        model = self._test.model.among(self._test.groups)
        allowed = [group for group in dict.fromkeys(groups.values()) if limit(family, model.tolerance(group))]
        return [[name for name in groups if groups[name] == group] for group in allowed]

    def _start_times(self, family: Family, usual_count: int) -> Iterator[int]:
        """Yield random times: `usual_count` per `USUAL_RUN_NS`, or none if the run lacks this fault type."""
        count = max(1, round(usual_count * self._length / USUAL_RUN_NS)) if family in self._names else 0
        yield from sorted(int(self.random.uniform(0.05, 0.95) * self._length) for _ in range(count))

    def _sample_duration(self, bounds: tuple[int, int]) -> int:
        return int(log_uniform(self.random, *bounds))

    def _add(self, family: Family, at: int | Trigger, lasts: int, **fields: Any) -> int:
        """Append a fault, and return its id."""
        unit = self._first + len(self.faults)
        self.faults.append(Fault(unit=unit, family=family, at=at, lasts=lasts, **fields))
        return unit
