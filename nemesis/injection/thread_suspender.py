"""Suspends single threads of an external program, so that other threads overtake them and expose races.

Such a *stall* happens at a *point*: a code location, whose name is its `site`. For example:

1. A thread is about to take a lock, and the tracer calls `visit`. If the plan has a fault for this point, or
   `StallSampler` picks it at random, the result tells the tracer to suspend the thread.
2. The injector starts the fault and calls `began`, which may schedule a kill for the end of the stall.
3. `visit` and `observe_point` record what the other threads do meanwhile.
4. `ended` resumes the thread, and may describe that activity for the report.

A random stall is recorded as a fault with a trigger, like a handwritten one, so it can be replayed without the others.
`unit` is its fault id. After a visit, a point *rests*: the tracer does not report it until `rests_until`. Rests use the
server's own `clock`, and all other times use the run's.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import count

from msgspec.structs import replace

from splitbrain.support.lists import listed
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import FaultModel

from .. import search_tuning
from ..cluster.primitives import FaultPrimitives
from ..cluster.suspension_points import NEVER, STALL, SuspensionDecision, SuspensionPoint, describe_concurrent_activity
from ..family import Family
from ..fault import Fault, Trigger
from ..plan import Plan
from ..selection import limit
from .file_points import DESTRUCTIVE_CALLS
from .point_kinds import Point, kind_of
from .suspension_sampling import StallSampler
lazy from .injector import FaultInjector


def planned_sites(plan: Plan) -> set[str]:
    """Return the stall points that trigger the plan's faults."""
    triggers = (fault.at for fault in plan.faults if isinstance(fault.at, Trigger))
    return {trigger.type for trigger in triggers if trigger.moment == "point" and kind_of(trigger.type) == STALL}


@dataclass
class _ActiveStall:
    server: str
    point: SuspensionPoint
    until: int
    """The thread is certainly suspended until this time. It resumes by its own clock, just before its fault ends."""
    passed: dict[SuspensionPoint, None] = field(default_factory=dict)
    """The observed points that the server's other threads have passed during the stall."""
    synced: dict[str, None] = field(default_factory=dict)
    """The files that they have synced during the stall."""
    syncs: int = 0
    has_seen_checkpoint: bool = False
    is_being_killed: bool = False


class ThreadSuspender:
    """The part of the injector that suspends threads, until fault injection ends. Times are nanoseconds.

    A server with a suspended thread counts as paused in the fault model. `model` is None if stalls may exceed it.
    """

    _injector: FaultInjector

    def __init__(self, plan: Plan, model: FaultModel | None, groups: Mapping[str, str], seed: int) -> None:
        self.has_seen_points = False
        self.done_at: int | None = None
        """The end of the last stall, once `Stalls.most` has been reached."""
        self._settings = plan.stalls  # None if the plan has no random stalls.
        self._planned = planned_sites(plan)
        self._model = model and model.among(groups)
        self._groups = groups
        self._seed = seed
        self._sampler = plan.stalls and StallSampler(plan.stalls, seed)
        self._first_unit = 1 + max((fault.unit for fault in plan.faults), default=-1)
        self._units = count(self._first_unit)  # Ids for random stalls and their kills, after the planned faults.
        self._sampled_count = 0
        self._rest_ends: dict[tuple[str, str], int] = {}
        """When each site's rest ends (see suspension_sampling.py), on its server's clock."""
        self._syncs: Counter[str] = Counter()
        """The number of syncs by each server since it last removed, renamed or truncated a file."""
        self._stalls: dict[int, _ActiveStall] = {}
        self._explains = 0 < len(plan.stalls.only if plan.stalls else self._planned) <= search_tuning.EXPLAINED_SITES
        """Whether to describe stalls with source lines and with the activity of the other threads."""

    def attach(self, injector: FaultInjector, primitives: FaultPrimitives) -> None:
        self._injector = injector
        self._time = primitives.time
        self._servers = primitives.servers.states
        assert primitives.simulator is not None
        self._simulator = primitives.simulator
        self._simulator.report_stall_points(self.visit)

    def heal(self) -> None:
        """Stop suspending threads."""
        self._sampler = None
        self._planned = set()
        self._rest_ends.clear()

    def visit(self, server: str, point: SuspensionPoint, clock: int) -> SuspensionDecision:
        """Decide on a thread that has reached a point. `clock` is the server's time at the start of its time slice."""
        self.has_seen_points = True
        for stall in self._unexpired_stalls_on(server):
            stall.passed[point] = None
        if point.site in self._planned:
            rests_until = clock + 1  # The trigger counts visits, so keep reporting the point.
            may_fire = self._may_stop(server, "pause")
        else:
            may_fire = self._sample_stall(server, point, clock)
            rests_until = self._rest_ends.get((server, point.site), NEVER)
        if not (may_fire and self._injector.at_point(server, point)):
            return SuspensionDecision(rests_until=rests_until)

        armed, _ = self._injector.points.due[server]  # `at_point` has stored the fault there.
        fault = armed.fault
        if fault.family != STALL:
            # Hold the thread at the point until the fault, such as a kill, has begun.
            return SuspensionDecision(search_tuning.FAULT_START_WINDOW_NS, rests_until, fault.unit)
        self._stalls[fault.unit] = _ActiveStall(
            server, point, self._time.now + fault.lasts - search_tuning.KILL_LEAD_NS
        )
        return SuspensionDecision(fault.lasts, rests_until, fault.unit, self._explains)

    def observe_point(self, server: str, point: Point) -> None:
        """Track the syncs and checkpoints that occur during stalls. This is called for points of every kind.

        A removal, rename or truncation after many syncs counts as a checkpoint: the server presumably drops its log.
        """
        call, _, file = point.operation.partition(" ")
        if call == "sync":
            self._syncs[server] += 1
            for stall in self._unexpired_stalls_on(server):
                stall.synced[file] = None
                stall.syncs += 1
        elif call in DESTRUCTIVE_CALLS and self._syncs.pop(server, 0) >= search_tuning.SYNCS_OF_CHECKPOINT:
            for stall in self._unexpired_stalls_on(server):
                stall.has_seen_checkpoint = True

    def began(self, fault: Fault) -> None:
        """Handle the start of a fault.

        Any other fault ends the stalls that are on killed servers or now exceed the model. A random stall may end in a
        kill, so schedule that decision.
        """
        if fault.family != STALL:
            for unit, stall in list(self._stalls.items()):  # A stall is in `effects` once its fault has begun.
                is_killed = not self._servers[stall.server].up
                if unit in self._injector.effects and (is_killed or not self._is_tolerated(stall.server, "pause")):
                    self._injector.undo(unit)
                elif is_killed:  # It was killed in the time slice at whose end the stall would have begun.
                    del self._stalls[unit]
                    self._injector.points.due.pop(stall.server, None)
        # `endings` are the types of kill that may end a random stall.
        elif self._settings and self._settings.endings and fault.unit >= self._first_unit:
            wait = max(0, fault.lasts - search_tuning.KILL_LEAD_NS)
            self._time.call(wait, self._decide_on_kill, fault.unit, wait)

    def ended(self, unit: int) -> None:
        """Handle the end of a fault. For a stall, resume the thread and describe the location in its effect."""
        stall = self._stalls.pop(unit, None)
        effect = self._injector.effects[unit]
        if stall is None:
            return
        self._simulator.end_stall(stall.server, unit)
        # Other threads can write during a stall here. One sync would not show that: it may have started earlier.
        if self._sampler and stall.syncs > 1:
            self._sampler.mark_open(stall.point.site)
        if effect.place is None or not self._explains:
            return
        files = listed("the directory" if path == "." else f"`{path}`" for path in stall.synced)
        calls = describe_concurrent_activity(stall.point, stall.passed)
        activity = ", and ".join(filter(None, (calls, files and f"synced {files}")))
        others = "other threads" if " and " in activity else "another thread"
        description = stall.point.in_source() + (activity and f"; meanwhile {others} {activity}")
        effect.place = replace(effect.place, words=description)

    def _sample_stall(self, server: str, point: SuspensionPoint, clock: int) -> bool:
        """Randomly decide whether to stall at this visit. If so, arm a fault and return True."""
        rest_end = self._rest_ends.get((server, point.site), 0)
        now = self._time.now
        if not (self._settings and self._sampler) or clock < rest_end:
            return False
        is_below_limit = self._sampled_count != self._settings.most  # `most` is None without a limit.
        may_suspend = is_below_limit and not self._servers[server].start_attempts and self._may_stop(server, "pause")
        duration, rest = self._sampler.sample(
            server, point, now, may_suspend=may_suspend, suspended_count=len(self._stalls_on(server))
        )
        self._rest_ends[server, point.site] = min(NEVER, clock + rest)
        if not duration:
            return False
        # No thread has been here since the rest ended. The trigger counts visits from halfway between then and now, so
        # it still finds this one if shrinking shifts the times slightly.
        at = Trigger(moment="point", node=server, type=point.site, after=max(0, now - (clock - rest_end) // 2))
        self._injector.arm(Fault(unit=next(self._units), family=STALL, on="trigger", at=at, lasts=duration))
        self._sampled_count += 1
        if self._sampled_count == self._settings.most:
            self.done_at = now + duration
        return True

    def _decide_on_kill(self, unit: int, wait: int) -> None:
        """Decide whether to kill the server, `wait` after the start of a stall that is about to end.

        That beats an ordinary kill in only two cases. A run with `after_checkpoints` uses only the second.

        - Other threads have synced this thread's half-finished work. The kill must come before it finishes.
        - A checkpoint has missed this thread's write, and dropped its log. The kill must come after the response.
        """
        assert self._settings is not None
        stall = self._stalls.get(unit)
        if stall is None:
            return
        if not self._settings.after_checkpoints and stall.synced:
            self._kill(stall, unit, wait)
        elif stall.has_seen_checkpoint:
            self._time.call(search_tuning.KILL_DELAY_NS, self._kill, stall, unit, wait + search_tuning.KILL_DELAY_NS)

    def _kill(self, stall: _ActiveStall, unit: int, wait: int) -> None:
        """Kill the stall's server now, if allowed. For replays, its trigger is `wait` after the start of `unit`."""
        assert self._settings is not None
        ongoing = self._stalls_on(stall.server)
        # Wait for other threads that a checkpoint has missed. Their stalls schedule their own kills.
        is_too_early = self._settings.after_checkpoints and any(other.has_seen_checkpoint for other in ongoing)
        if stall.is_being_killed or is_too_early or self._sampler is None:  # `heal` removes the sampler.
            return
        family = stream(self._seed, "stall", "ending", str(unit)).choice(self._settings.endings)
        if self._may_stop(stall.server, family) and not self._is_unavailable(stall.server):
            at = Trigger(moment="start", follows=unit, wait=wait)
            delay, lasts = search_tuning.instant_delay(family), search_tuning.DOWNTIME_NS
            kill = Fault(unit=next(self._units), family=family, on=stall.server, at=at, lasts=lasts, delay=delay)
            for other in ongoing:  # One kill ends them all.
                other.is_being_killed = True
            self._injector.inject(kill)

    def _stalls_on(self, server: str) -> list[_ActiveStall]:
        return [stall for stall in self._stalls.values() if stall.server == server]

    def _unexpired_stalls_on(self, server: str) -> list[_ActiveStall]:
        """Return the server's stalls that are certainly still active, so that any step now is another thread's."""
        return [stall for stall in self._stalls_on(server) if self._time.now < stall.until]

    def _may_stop(self, server: str, family: Family) -> bool:
        """Like `_is_tolerated`, but False if another fault is about to begin on this server."""
        return server not in self._injector.points.due and self._is_tolerated(server, family)

    def _is_tolerated(self, server: str, family: Family) -> bool:
        """Return whether the fault model allows stopping this server, given the state of the others in its group."""
        if self._model is None:
            return True
        group = self._groups[server]
        others = (name for name in self._groups if name != server and self._groups[name] == group)
        stopped = sum(self._is_unavailable(name) or bool(self._stalls_on(name)) for name in others)
        return stopped < limit(family, self._model.tolerance(group))

    def _is_unavailable(self, name: str) -> bool:
        server = self._servers[name]
        return not server.up or server.blocked or server.start_attempts > 0
