"""A walk's view of the servers: which are absent, which lead, and how fast they are. It also starts their faults.

Nothing here knows the protocol. A group's leader is inferred from roles and traffic, and may be wrong.
"""

from collections import deque
from collections.abc import Collection, Iterable, Mapping
from random import Random
from typing import Any, Final

from splitbrain.nemesis.cluster.leader_inference import is_leader
from splitbrain.nemesis.family import FILE_ERRORS, KILLS
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.nemesis.injection.moments import FILE_CALL, Moments
from splitbrain.nemesis.search_tuning import RECOVERY_TIMEOUT_NS
from splitbrain.nemesis.walk_steps import pair_name
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.database import NONVOTER
from splitbrain.systems.system import FaultModel

from ..runner.controllers.stepped import UNTIL_UNDONE
from .abilities import Abilities
from .driver import Driver

WRITER: Final = "writer"
"""The target that is whichever server makes one of the next few file system calls. Its fault precedes that call."""
TARGETS: Final = (
    *("leader", "leaders", "follower", "followers", "all", "any"),
    *("actor", "peer", "victim", "survivor", "degraded", WRITER),
)
NO_MOMENT: Final = "none"
MAX_FILE_CALLS: Final = 12
HALVES: Final = 0.3
WITH_NONVOTERS: Final = 0.7
"""The shares of partitions that take half of the voters, and that take the non-voters too."""


class Cluster:
    """`group` is the group of the current step."""

    def __init__(
        self, driver: Driver, moments: Moments, abilities: Mapping[str, Abilities], model: FaultModel, random: Random
    ) -> None:
        self.group = next(iter(abilities.values()))
        self.group_of = {name: group for group in abilities.values() for name in group.members}
        self.victim = ""
        """The server that left last."""
        self.moment = NO_MOMENT
        """The moment at which the current step began."""
        self.move = ""
        self.disturbed_at = self.healed_at = 0
        self.degraded: set[str] = set()
        """The servers that have had disk errors since they were last killed."""
        self.killed_at: dict[str, int] = {}
        self.recently_absent: Collection[str] = ()
        self.groups = abilities
        self._driver = driver
        self._moments = moments
        self._model = model
        self._random = random
        self._roles: dict[str, str] = {}
        self._until_heal: dict[int, Collection[str]] = {}
        """The faults that the next `heal` ends, each with the servers that it takes away."""

    @property
    def absent(self) -> list[str]:
        return [name for names in self._until_heal.values() for name in names]

    @property
    def present(self) -> list[str]:
        """The members that may be part of the group's majority, as far as the walk's own faults go."""
        absent = self.absent
        return [name for name in self.group.members if name not in absent] or [*self.group.members]

    @property
    def has_faults(self) -> bool:
        return bool(self._until_heal or self.degraded)

    def voters(self, group: Abilities) -> list[str]:
        """A server that reports no role, because it is down, keeps its last one."""
        if self._model.foreign:
            for name in group.members:
                self._roles[name] = self._moments.servers[name].believes() or self._roles.get(name, "")
        return [name for name in group.members if self._roles.get(name) != NONVOTER]

    def is_running(self, server: str) -> bool:
        state = self._moments.servers[server]
        return state.up and not state.blocked

    def is_serving(self, server: str) -> bool:
        return self.is_running(server) and not self._moments.servers[server].start_attempts

    def leader_of(self, group: Abilities) -> str:
        """A server that has just returned may still claim to lead, so the others come first."""
        away, moments = {*self.absent, *self.recently_absent}, self._moments

        def likelihood(name: str) -> tuple[bool, bool, int, bool]:
            has_role = is_leader(moments.servers[name])
            return name not in away, has_role, moments.broadcast_at.get(name, 0), name == moments.actor

        return max(group.members, key=likelihood)

    def servers(self, target: str) -> list[str]:
        """Resolve one of `TARGETS`, in the step's group unless the target is `leaders`, `any` or a past event's."""
        moments, members = self._moments, self.group.members
        if target in ("actor", WRITER) and moments.actor:
            return [moments.actor]
        leader = self.leader_of(self.group)
        others = [name for name in members if name != leader] or [leader]
        match target:
            case "peer" if moments.peer:
                return [moments.peer]
            case "victim" if self.victim:
                return [self.victim]
            case "leaders":
                return [*map(self.leader_of, self.groups.values())]
            case "follower":
                return [self._one_that_stayed(others)]
            case "survivor":
                return [self._one_that_stayed(members)]
            case "followers":
                return self._random.sample(others, len(others))  # The fault model may spare the later ones.
            case "all":
                return self._random.sample(members, len(members))
            case "any":
                return [self._random.choice([*self.group_of])]
            case "degraded":
                return sorted(self.degraded)
        return [leader]

    def suspects(self) -> Collection[str]:
        """The servers whose packets and file calls count. One that has just returned has the most unusual work."""
        returned = [name for name in self.recently_absent if name not in self.absent]
        return returned if returned and (not self.absent or self._random.random() < 0.5) else self.group_of

    def with_minority(self, servers: Iterable[str]) -> list[str]:
        """Add servers up to a minority of each group's voters. Recently absent ones often stay away, and lag further.

        A server may miscount, so it sometimes gets half of an even group, and usually the non-voters.
        """
        minority, random = {*servers}, self._random
        for server in sorted(minority):
            group = self.group_of[server]
            voters = self.voters(group)
            takes_half = len(voters) % 2 == 0 and random.random() < HALVES
            if (count := (len(voters) - 1) // 2 + takes_half - 1) > 0:
                were_absent = [name for name in voters if name in self.recently_absent]
                minority.update(random.choices(random.choice((were_absent, voters)) or voters, k=count))
            if len(voters) < len(group.members) and random.random() < WITH_NONVOTERS:
                minority.update(name for name in group.members if name not in voters)
        return sorted(minority)

    def family(self, choices: Iterable[str]) -> str:
        """Choose a fault type that the test selects, or else one that the group tolerates. Return "" without any."""
        selected = [name for name in choices if name in self.group.selected]
        if len(selected) > 1:
            return self._random.choice(selected)
        return next((name for name in (*selected, *choices) if name in self.group.tolerated), "")

    def inject(self, family: str, on: str, absent: Collection[str] = (), **fields: Any) -> int:
        """Start a fault that takes the servers `absent` away. Unless it `lasts` a given time, `heal` ends it."""
        unit = self._driver.start_fault(family=family, on=on, **fields)
        self._note(unit, family, on, absent, fields.get("lasts", UNTIL_UNDONE))
        return unit

    def hit(self, target: str, family: str, **fields: Any) -> None:
        """Start a fault on the target's servers, or arm it for the next `WRITER`."""
        move = self.move

        def at_call(server: str, trigger: Trigger) -> Fault:
            fault = self._driver.new_fault(trigger, family=family, on=server, **fields)
            self._note(fault.unit, family, server, (), fault.lasts)
            self._driver.pairs[fault.unit] = pair_name(FILE_CALL, move)
            return fault

        if target == WRITER and self._model.traced:
            count = up_to(MAX_FILE_CALLS, self._random)
            self._moments.watch(FILE_CALL, self.suspects(), self._driver.now, count, at_call)
        else:
            self.inject(family, ",".join(self.servers(target)), **fields)

    def heal(self) -> None:
        """End the faults. No packet passes before those that begin at the same instant."""
        if self._until_heal:
            self.healed_at = self._driver.now
            self.recently_absent = self.absent
        for unit in self._until_heal:
            self._driver.end_fault(unit)
        self._until_heal.clear()

    def _note(self, unit: int, family: str, on: str, absent: Collection[str], lasts: int) -> None:
        self.disturbed_at = self._driver.now
        self._driver.pairs[unit] = pair_name(self.moment, self.move)
        self.victim = next(iter(absent), self.victim)
        if lasts == UNTIL_UNDONE:
            self._until_heal[unit] = absent
        if family in FILE_ERRORS:
            self.degraded.update(on.split(","))
        elif family in KILLS:
            self.degraded.difference_update(on.split(","))
            self.killed_at |= dict.fromkeys(on.split(","), self._driver.now)

    def _one_that_stayed(self, names: Collection[str]) -> str:
        away = {*self.absent, *self.recently_absent}
        return self._random.choice([name for name in names if name not in away] or [*names])


class Pace:
    """The times to which a walk scales its waits, in nanoseconds. It measures them, starting from the declared ones."""

    def __init__(self, model: FaultModel, timeout: int) -> None:
        self.max_wait = 3 * model.failover if model.failover else RECOVERY_TIMEOUT_NS
        self.latencies: deque[int] = deque(maxlen=9)
        """The durations of the last successful writes."""
        self.elections: list[int] = []
        self._failover = model.failover
        self._timeout = timeout

    @property
    def latency(self) -> int:
        """The shortest recent duration. Many others have waited for an election."""
        return min(self.latencies, default=MILLISECOND)

    @property
    def brief(self) -> int:
        """A time within which a working server very likely responds. A client may have to connect first."""
        return 6 * (self.latency + 5 * MILLISECOND) if self.latencies else self._timeout

    @property
    def election(self) -> int:
        """The length of a failover that needs a timeout. It is the upper quartile, because a handover needs none."""
        lengths = sorted(self.elections) or [(self._failover or 2100 * MILLISECOND) // 3]
        return min(lengths[len(lengths) * 3 // 4], self.max_wait // 3)

    @property
    def failover(self) -> int:
        """A time within which a connected majority very likely serves again."""
        return self._failover or min(3 * self.election, self.max_wait // 3)

    @property
    def patience(self) -> int:
        """How long a step waits for service. Until an election was seen, it may take very long."""
        if self.elections or self._failover is not None:
            return min(self.failover, max(3 * self.election, self.failover // 2))
        return self.max_wait


def up_to(most: int, random: Random) -> int:
    """Draw a number from 1. It is log-uniform, so that most steps are short."""
    return int((most + 1) ** random.random())
