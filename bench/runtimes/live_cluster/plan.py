"""Plans the faults for a running cluster: one at a time, each after the cluster has recovered from the previous one.

For example, if the cluster file has the commands `pause` and `cut`, the schedule pauses the leader, isolates the
leader, and then alternates pauses and partitions with random targets.

A command's name in that file is its *verb*. `cluster.refusals` maps each unusable verb to the reason.
"""

from collections.abc import Mapping
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.nemesis.partitions import SHAPES
from splitbrain.nemesis.planning.outages import outage_limit
from splitbrain.nemesis.sampling import weighted
from splitbrain.nemesis.selection import NONE, SWARM
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.random_streams import stream
from splitbrain.systems.running.recipes import UNDO, names_link
from splitbrain.systems.system import FaultModel

from ...definition.test import Test

VERBS: Final[Mapping[Family, str]] = {"kill": "kill", "pause": "pause", "partition": "cut", "packets.delay": "delay"}
"""The command that begins each family of faults."""
BUILT_IN_VERBS: Final = ("cut", "delay")
"""Between containers these need no command."""
DELAY_RANGE_NS: Final = (150 * MILLISECOND, 300 * MILLISECOND)
# Relative frequencies of targets and partition shapes. They favor the leader and its complete isolation.
TARGET_WEIGHTS: Final = {"primaries": 5, "one": 3, "minority": 2}
PARTITION_WEIGHTS: Final = {"isolate": 5, "deaf": 2, "random-halves": 1, "bridge": 1}
DISPOSABLE_ADVICE: Final = "if you can afford to lose this cluster, pass --disposable"
FIRST_FAULT_AT_NS: Final = 3 * SECOND
"""The time before the first fault, in which the cluster shows its usual behaviour."""


def families_of(test: Test, cluster: RunningCluster) -> list[Family]:
    """The families of the test's faults. Raises UsageError for faults that the cluster has no commands for."""
    if test.probe is not None or (test.faults == NONE and not test.schedule):
        return []
    supported = [family for family, verb in VERBS.items() if _supports(cluster, verb) and verb not in cluster.refusals]
    if uses_default_faults(test):
        return _default_families(test, cluster, supported)
    return _requested_families(test, cluster, supported)


def omitted_families(test: Test, cluster: RunningCluster) -> dict[Family, str]:
    """Return the families omitted from the default faults, with the reasons. Kills must be known to be safe."""
    if not uses_default_faults(test):
        return {}
    reasons = dict(cluster.refusals)
    if (risk := cluster.kill_risk) and "kill" in cluster.commands and not test.disposable:
        advice = DISPOSABLE_ADVICE if risk.is_certain else "to kill anyway, list kill in --faults"
        reasons.setdefault("kill", f"{risk.reason} ({advice})")
    # Delays are never among the default faults, so they are not reported as omitted.
    return {family: reasons[verb] for family, verb in VERBS.items() if verb in reasons and verb != "delay"}


def uses_default_faults(test: Test) -> bool:
    """Whether `--faults` has its default, and the user passed neither a schedule nor a probe command."""
    return test.faults == SWARM and not test.schedule and test.probe is None


def is_built_in(family: Family, cluster: RunningCluster) -> bool:
    """Whether the family's faults are made in the networks of containers, without a command of the user."""
    return VERBS[family] not in cluster.commands


def plan(test: Test, cluster: RunningCluster, model: FaultModel) -> tuple[Fault, ...]:
    """Return a schedule with more faults than fit in the run. The families alternate.

    The first fault of each family targets the leader. It is normally an *outage*: it waits for another server to take
    over, and only then does its random duration begin.
    """
    if test.probe is not None:
        # `splitbrain probe` has a single fault, which stands for the user's command.
        return (Fault(unit=0, family="admin", at=test.probe.before, lasts=test.time),)
    families = families_of(test, cluster)
    random = stream(test.seed, "nemesis", "plan")
    if not families:
        return ()

    fault_count = len(families) + test.time // SECOND // 2  # One per family, and one for every 2 s of the run.
    faults = []
    for fault_id in range(fault_count):
        family = families[fault_id % len(families)]
        is_first_of_family = fault_id < len(families)
        after_previous = Trigger(moment="stop", follows=fault_id - 1, wait=int(random.uniform(0, SECOND)))
        varies_shape = not is_first_of_family and len(cluster.nodes) > 2 and _cuts_links(cluster)
        shape = weighted(PARTITION_WEIGHTS, random) if varies_shape else "isolate"
        duration = int(cluster.fault_time * random.uniform(0.75, 1.25))
        delay = int(random.uniform(*DELAY_RANGE_NS)) if family == "packets.delay" else 0
        if family != "partition":
            shape = "servers" if delay else ""  # A delay affects the traffic between servers.
        awaits_failover = is_first_of_family and len(cluster.nodes) > 1 and not delay
        faults.append(
            Fault(
                unit=fault_id,
                family=family,
                at=after_previous if fault_id else min(FIRST_FAULT_AT_NS, test.time // 4),
                # For an outage, `lasts` limits the whole fault, and `linger` is its least duration after the failover.
                lasts=max(duration, outage_limit(model)) if awaits_failover else duration,
                outage=awaits_failover,
                linger=duration if awaits_failover else 0,
                on="primaries" if is_first_of_family else weighted(TARGET_WEIGHTS, random),
                shape=shape,
                delay=delay,
                jitter=delay // 10,
            )
        )
    return tuple(faults)


def _default_families(test: Test, cluster: RunningCluster, supported: list[Family]) -> list[Family]:
    omitted = omitted_families(test, cluster)
    families = [family for family in supported if family not in ("packets.delay", *omitted)]
    if families:
        return families
    if omitted:
        raise UsageError(f"{test.system}: no fault can be injected: {next(iter(omitted.values()))}")
    raise UsageError(
        f"{test.system} has no fault commands: use a cluster file with a recipe, `splitbrain probe` with your "
        "own command, or --faults none"
    )


def _requested_families(test: Test, cluster: RunningCluster, supported: list[Family]) -> list[Family]:
    requested = {str(fault.family) for fault in test.schedule} or {name.strip() for name in test.faults.split(",")}
    if unknown := sorted(requested - VERBS.keys()):
        raise UsageError(f"faults: a running cluster does not support {unknown[0]!r}: choose from {', '.join(VERBS)}")

    for family, verb in VERBS.items():
        if family not in requested or family in supported:
            continue
        if verb in cluster.refusals:
            raise UsageError(f"faults: {family} is refused: {cluster.refusals[verb]}")
        if verb not in UNDO:
            raise UsageError(f"faults: {family} needs containers: use a compose file or the docker recipe")
        problem = f"faults: {family} needs the commands {verb} and {UNDO[verb]}"
        raise UsageError(f"{problem}: see docs/how-to/your-cluster.md")

    # Naming `kill` accepts a possible risk. If a kill is certain to destroy data, it also needs `--disposable`.
    if "kill" in requested and cluster.kill_risk and cluster.kill_risk.is_certain and not test.disposable:
        raise UsageError(f"faults: kill is refused: {cluster.kill_risk.reason} ({DISPOSABLE_ADVICE})")
    for fault in test.schedule:
        _require_possible(fault, cluster)
    return [family for family in supported if family in requested]


def _supports(cluster: RunningCluster, verb: str) -> bool:
    return verb in cluster.commands or (verb in BUILT_IN_VERBS and cluster.containers is not None)


def _cuts_links(cluster: RunningCluster) -> bool:
    """Whether a partition may cut single links, and not only all links of a node."""
    return names_link(cluster.commands["cut"]) if "cut" in cluster.commands else cluster.containers is not None


def _require_possible(fault: Fault, cluster: RunningCluster) -> None:
    """Raise UsageError if a fault of the user's schedule needs a trigger or shape that commands cannot provide."""
    if fault.until is not None or (isinstance(fault.at, Trigger) and fault.at.moment not in ("start", "stop")):
        raise UsageError(
            f"fault {fault.unit}: in a running cluster `at` must be a time, or the start or stop of another fault, "
            "and `until` is not supported"
        )
    if fault.family == "packets.delay" and (fault.shape not in ("", "servers") or fault.rate not in (0, 1)):
        raise UsageError(f"fault {fault.unit}: all packets between servers are delayed: remove `shape` and `rate`")
    if fault.family == "partition":
        shapes = [name for name, shape in SHAPES.items() if not shape.clients] if _cuts_links(cluster) else ["isolate"]
        if fault.shape not in shapes:
            raise UsageError(
                f"fault {fault.unit}: the cut command does not support {fault.shape}: use {', '.join(shapes)}"
            )
