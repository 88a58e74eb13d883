"""Generates *demands*: extra faults that each test one guarantee beyond surviving the regular schedule.

    between-writes    A server recovers from a kill between two disk writes of one handler.
    old-messages      Delivering an old message again does no harm.
    patient-clients   A client that keeps waiting gets a correct response.

Each has a separate random stream, seeded by `root`, so a seed's schedule is the same with and without them. `swarm`
means the default random faults.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from random import Random

from msgspec import Struct

from splitbrain.support.units import MILLISECOND
from splitbrain.systems.system import FaultModel

from ..fault import Fault, Trigger
from ..faults.clients import guarantees_responses
from ..sampling import log_uniform

SHARES: Mapping[str, float] = {"between-writes": 1 / 2, "old-messages": 1 / 3, "patient-clients": 1 / 2}
"""The share of default (`swarm`) runs that include each demand."""

MAX_RARE_KILLS = 8
"""The maximum number of kills in rare handlers per run."""
FOLLOWERS_ONLY_SHARE = 1 / 2
"""The share of runs with such kills in which they spare the leaders."""
DOWNTIME_RANGE_NS = (5 * MILLISECOND, 300 * MILLISECOND)
"""How long a server is down after such a kill. The test is its recovery, so a long absence adds nothing."""
RARE_COUNT_RANGE = (1, 2)
"""A handler is rare until its sequence of writes has occurred n times per server. Each run picks n from this range."""
ANY_SEQUENCE_COUNT = 1_000_000  # A `writes` trigger fires in a sequence seen at most `n` times, so this fits any.
REDELIVERY_RATE_RANGE = (0.2, 1.0)
DEFAULT_FAILOVER_NS = 5000 * MILLISECOND
"""The assumed failover time of a system that declares none."""


class DemandContext(Struct, frozen=True):
    """The inputs for generating one demand.

    `first` is the first free fault id, `duration` the expected length of the fault phase, and `overtime` the most time
    that outages add to it.
    """

    model: FaultModel
    servers: int
    first: int
    duration: int
    overtime: int
    random: Random


def demands(
    names: Collection[str],
    schedule: Sequence[Fault],
    *,
    model: FaultModel,
    groups: Mapping[str, str],
    duration: int,
    root: int,
    swarm: bool,
    overtime: int = 0,
) -> tuple[Fault, ...]:
    """Return the faults to add to the schedule for the demands in `names`. With `swarm`, use a random subset."""
    first = 1 + max((fault.unit for fault in schedule), default=-1)
    model = model.among(groups)
    faults: list[Fault] = []
    for name, generate in _GENERATORS.items():
        random = Random(f"{root} {name}")
        if name in names and (random.random() < SHARES[name] or not swarm):
            faults += generate(DemandContext(model, len(groups), first + len(faults), duration, overtime, random))
    return tuple(faults)


def _between_writes(context: DemandContext) -> list[Fault]:
    """Generate kills in handlers that write several times: two in any such handler, and the rest in rare ones.

    The first kill is armed from the start, which begins the counting of handlers. By the time the later kills are
    armed, the common handlers are known. Some runs spare the leaders, because a new leader may repair the damage.
    """
    random = context.random
    mean_downtime = log_uniform(random, *DOWNTIME_RANGE_NS) * context.model.tempo  # `tempo` scales for slower systems.
    faults: list[Fault] = []

    def kill(at: Trigger) -> None:
        lasts = int(mean_downtime * random.uniform(0.5, 1.5))
        faults.append(Fault(unit=context.first + len(faults), family="kill", at=at, lasts=lasts, on="trigger"))

    for after in (0, int(context.duration * random.uniform(0.3, 1))):
        kill(Trigger(moment="writes", n=ANY_SEQUENCE_COUNT, after=after))
    spares_leaders = context.servers > 1 and random.random() < FOLLOWERS_ONLY_SHARE
    in_rare_handler = Trigger(
        moment="writes",
        n=random.randint(*RARE_COUNT_RANGE) * context.servers,
        after=int(context.duration * random.uniform(0.1, 0.5)),
        node="followers" if spares_leaders else "",
    )
    for _ in range(MAX_RARE_KILLS):
        kill(in_rare_handler)
    return faults


def _old_messages(context: DemandContext) -> list[Fault]:
    """Generate one fault that starts at time 0, because it can redeliver only messages seen while it is active."""
    rate = round(log_uniform(context.random, *REDELIVERY_RATE_RANGE), 4)
    return [
        Fault(unit=context.first, family="old-messages", at=0, lasts=context.duration + context.overtime, rate=rate)
    ]


def _patient_clients(context: DemandContext) -> list[Fault]:
    """Disable client timeouts. If responses are not guaranteed, wait only long enough for an old leader to return."""
    # 0 means no timeout.
    timeout = 0 if guarantees_responses(context.model) else 2 * (context.model.failover or DEFAULT_FAILOVER_NS)
    lasts = 2 * context.duration + context.overtime
    return [Fault(unit=context.first, family="patient-clients", at=0, lasts=lasts, timeout=timeout)]


_GENERATORS: Mapping[str, Callable[[DemandContext], list[Fault]]] = {
    "between-writes": _between_writes,
    "old-messages": _old_messages,
    "patient-clients": _patient_clients,
}
