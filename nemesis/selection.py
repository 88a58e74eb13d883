"""Expands a `--faults` value into fault types and patterns, and rejects those that the system does not tolerate.

For example, `parse("kill,clock", model)` gives `kill`, `clock.drift` and `clock.jump` if the model allows all three.
The default value, `swarm`, expands to the allowed names from which each run picks a random subset.

The rules depend on these fields of the `FaultModel`, which also has a `Tolerance` for each server group:

    foreign, traced   the servers are external programs; they run in simulated mode
    sockets           the servers are simulated asyncio services
    reliable, fifo    links never lose or duplicate messages; they keep their order
    holds             the network can buffer traffic
    swarm             if not empty, the names that replace the default ones
    Tolerance.cut     the group tolerates network faults

The parameter `within` is always the list of permitted names.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain

from splitbrain.errors import UsageError
from splitbrain.systems.system import FaultModel, Share, Tolerance

from .family import APPLICATION_FAULTS, FAMILIES, FILE_ERRORS, LOSSY, OPT_IN_FAULTS, STOPS, Family
from .name_hints import closest_fault

KINDS: Mapping[str, str] = {
    "partition": "some servers cannot reach others, in one or both directions",
    "kill": "servers are killed and restarted",
    "power": "servers lose power and their unsynced writes (external programs only)",
    "pause": "servers are paused and later resumed",
    "clock": "clocks drift and jump",
    "disk": "lost disks and torn writes; for external programs, file corruption",
    "network": "message loss, delay and duplication; for external programs, packet loss, delay and connection resets",
}
"""The names that most users choose from. The last three expand to the related fault types that suit the system."""

PATTERNS: Mapping[str, str] = {
    "moving": "rolling partition: partitions follow each other with no gap, or one server switches sides",
    "leaders": "each new leader is killed, paused or isolated soon after its election",
    "replies": "operations execute, but their responses are lost, delayed or reordered",
    "late": "delay past failover: messages are held back until after a restart or leader change",
    "kinds": "per-type message faults: a few message types, even rare ones, are held, delayed, duplicated or lost",
    "late-answers": "a leader is paused until it is replaced, then receives the responses that were in flight",
    "between-writes": "servers are killed between two writes of a handler, rare handlers first (simulated only)",
    "away": "availability check: after fault injection, clients must be served while leaders, then other servers, "
    "are down",
}
"""The named combinations of faults."""

SWARM, NONE = "swarm", "none"

DEMANDS = ("old-messages", "patient-clients", "between-writes", "away")
"""The fault types and patterns that test stronger guarantees (planning/demands.py). Planner 1's `swarm` omits them."""
SIMULATED = ("old-messages", "between-writes")
"""The families and patterns that need the simulator."""

PLANNER = 9
"""The planner version. Increase it when a seed's faults change, and preserve the output of earlier versions."""


def is_swarm(faults: str) -> bool:
    """Return whether the faults include `swarm`, the default random selection, as in `swarm,power`."""
    return SWARM in (part.strip() for part in faults.split(","))


def allowed(model: FaultModel) -> tuple[str, ...]:
    """Return the fault types and patterns that the model allows for at least one group, in definition order."""
    tolerances = model.groups.values()
    families = [family for family in FAMILIES if any(tolerates(tolerance, family, model) for tolerance in tolerances)]
    has_network_faults = any(tolerance.cut for tolerance in tolerances)
    has_message_faults = has_network_faults and not model.foreign
    patterns = {
        "moving": has_network_faults,
        "leaders": model.leaders,
        "replies": has_message_faults,
        "late": has_message_faults,
        "kinds": has_message_faults,
        "late-answers": model.leaders and "links.hold" in families and "pause" in families,
        "between-writes": "kill" in families and not model.foreign,
        "away": model.liveness is not None and not model.foreign and any(map(max_unavailable, tolerances)),
    }
    return (*families, *(name for name in PATTERNS if patterns[name]))


def tolerates(tolerance: Tolerance, family: Family, model: FaultModel) -> bool:
    """Return whether a group tolerates this fault type on at least one node."""
    if family == "idle":
        return False  # Only an explicit schedule or crash-point injection uses it.
    if family in APPLICATION_FAULTS and not (model.application and model.traced):
        return False
    if family == "admin":
        return bool(model.admin)
    if family == "clients.timeout":
        return tolerance.cut
    if family == "patient-clients":
        return model.sockets or guarantees_responses(model)
    if family == "old-messages":  # A service's datagrams can be duplicated even if its connections are reliable.
        return tolerance.cut and (model.sockets or not (model.foreign or model.reliable or model.fifo))
    if family == "links.hold":
        return tolerance.cut and model.holds
    if family in ("power", "upgrade", "corruption") and not model.foreign:
        return False
    if family in STOPS:
        return limit(family, tolerance) > 0
    if family == "stall":  # Suspends one thread, which counts as a pause.
        return model.traced and limit("pause", tolerance) > 0
    if family == "cpu.slow":
        return limit("pause", tolerance) > 0
    if family == "files.limit":
        return not model.reliable and (tolerance.cut or model.foreign)
    if family in FILE_ERRORS:  # No fault model covers I/O errors or a full disk.
        return False
    if family == "clock.drift":
        return tolerance.drift > 0
    if family == "clock.jump":
        return tolerance.jump > 0
    if family.startswith("messages.") and model.foreign:
        return False
    return tolerance.cut and not (model.reliable and family in LOSSY)  # The remaining network faults.


def guarantees_responses(model: FaultModel) -> bool:
    """Return whether every operation is guaranteed an eventual response, even one invoked during faults."""
    return model.retries and model.liveness is not None


def limit(family: Family, tolerance: Tolerance) -> int:
    """Return how many of a group's nodes this fault may stop: at once, or per run for crashes and lost disks.

    The tolerance must already be resolved for the group's size (`Tolerance.among`).
    """
    kill = _number(tolerance.kill)
    return {
        "kill": kill,
        "pause": _number(tolerance.pause),
        "crash": min(_number(tolerance.crash), kill),
        "disk.loss": min(_number(tolerance.lose), kill),
        "disk.reorder": kill if tolerance.reorder or tolerance.torn else 0,
        "disk.torn": kill if tolerance.torn else 0,
        "power": _number(tolerance.power),
        "upgrade": 1,
        "deploy": int(tolerance.deploy or kill > 0),
        "corruption": min(1, kill),
        "members": min(_number(tolerance.members), kill),
    }.get(family, 0)


def max_unavailable(tolerance: Tolerance) -> int:
    """Return how many of a group's servers may be unavailable while the system still guarantees to serve."""
    return max(_number(tolerance.away), limit("crash", tolerance))


def _number(share: Share) -> int:
    assert isinstance(share, int), "the tolerated faults depend on the number of servers: call FaultModel.among"
    return share


def parse(faults: str, model: FaultModel, *, beyond_tolerance: bool = False) -> tuple[str, ...]:
    """Expand `swarm`, `none` or comma-separated names into fault types and patterns.

    `swarm` is what the model allows, except OPT_IN_FAULTS and DEMANDS, and can be combined with other names. A prefix
    such as `messages` means all `messages.*` types. Raises UsageError for an unknown name, and for a type beyond the
    fault model unless `beyond_tolerance` is set.
    """
    if faults == NONE:
        return ()
    permitted = _injectable(model) if beyond_tolerance else allowed(model)
    parts = [part.strip() for part in faults.split(",")]
    named = {name for part in parts if part != SWARM for name in _expand_name(part, model, permitted)}
    requested = tuple(name for name in (*FAMILIES, *PATTERNS) if name in named)
    errors = chain(
        _unsupported_errors(requested, model), _beyond_model_errors(requested, model, permitted, beyond_tolerance)
    )
    if error := next(errors, None):
        raise UsageError(f"faults: {error}")
    swarm = _swarm(model, permitted, beyond_tolerance) if SWARM in parts else ()
    return (*swarm, *(name for name in requested if name not in swarm))


def families_named(name: str, model: FaultModel) -> Sequence[str]:
    """Return the fault types and patterns that one name in --faults can mean, regardless of the model's limits."""
    families = _expand_name(name, model, within=())
    return (*families, "corruption") if name == "disk" else families


def demanded(faults: str, model: FaultModel, *, beyond_tolerance: bool = False) -> tuple[str, ...]:
    """Return the DEMANDS that a `--faults` value selects. Without `swarm`, raises as `parse` does."""
    if not is_swarm(faults):
        return tuple(name for name in parse(faults, model, beyond_tolerance=beyond_tolerance) if name in DEMANDS)
    names = (name for name in allowed(model) if name in DEMANDS and (name in model.swarm or not model.swarm))
    return tuple(name for name in names if not (beyond_tolerance and name in _GUARANTEES))


_PORTABLE_PACKET_FAULTS = ("packets.loss", "packets.delay", "packets.reset")
"""The packet faults that both the simulator and network namespaces support."""

_GUARANTEES: Mapping[str, str] = {
    "away": "a guarantee that needs `liveness` with `away` or `crash`, and applies only to Python nodes and "
    "simulated services within their fault model",
    "patient-clients": "a guarantee that needs `liveness` with `retries`, and applies only within the fault model",
}


def _injectable(model: FaultModel) -> tuple[str, ...]:
    """Return the fault types and patterns that are available with `beyond_tolerance`."""
    impossible = ["idle"]
    if not model.admin:
        impossible.append("admin")
    if model.reliable:
        impossible.extend(LOSSY)
    return tuple(name for name in (*FAMILIES, *PATTERNS) if name not in impossible)


def _swarm(model: FaultModel, within: Sequence[str], beyond_tolerance: bool) -> tuple[str, ...]:
    """Return the fault types and patterns from which the default faults are sampled."""
    left_out: list[str] = [*OPT_IN_FAULTS, *DEMANDS]
    if not (model.leaders and model.holds):
        left_out.append("late-answers")
    if model.foreign and not beyond_tolerance:
        left_out.append("leaders")  # For external programs it consists of outages, which they get by default anyway.
    names = tuple(name for name in within if (name in model.swarm if model.swarm else name not in left_out))
    if not names:
        raise UsageError("faults: the system's fault model allows no faults; use --faults none")
    return names


def _unsupported_errors(requested: Sequence[str], model: FaultModel) -> Iterator[str]:
    """Yield an error message for the requested faults that cannot be injected, even beyond the fault model."""
    if model.reliable and (lossy := [name for name in LOSSY if name in requested]):
        yield (
            f"{', '.join(lossy)}: the system's connections are reliable, like TCP, and never lose or duplicate "
            "messages; use partition, messages.delay or messages.hold"
        )
    unsupported = [name for name in APPLICATION_FAULTS if name in requested]
    if unsupported and not (model.application and model.traced):
        yield f"{', '.join(unsupported)}: only supported for applications with --mode simulated"
    if "idle" in requested:
        yield "idle cannot be injected at random: add it to a fault schedule, or use `run --until-failure`"
    if "stall" in requested and not model.traced:
        yield "stall is only supported for external programs with --mode simulated"
    if "upgrade" in requested:
        yield "upgrade needs two versions: pass --upgrade OLD:NEW instead"
    if not model.holds and (holding := [name for name in ("late-answers", "links.hold") if name in requested]):
        yield (
            f"{', '.join(holding)}: this network cannot hold data: use --mode real with --network namespaces or proxies"
        )


def _beyond_model_errors(
    requested: Sequence[str], model: FaultModel, within: Sequence[str], beyond_tolerance: bool
) -> Iterator[str]:
    """Yield error messages for the requested faults that are beyond the fault model, most helpful first."""
    torn = [name for name in ("disk.reorder", "disk.torn") if name in requested and name not in within]
    if torn and "power" in within:
        yield f"{', '.join(torn)} is not in this system's `Tolerance`: use power, which tears simulated writes too"
    for name, promise in _GUARANTEES.items():
        if name in requested and (beyond_tolerance or name not in within):
            yield f"{name} tests {promise}: remove it"
    if "leaders" in requested and "leaders" not in within:
        yield (
            "leaders needs to know which server leads: pass `leads=` for a service, or define `role` and "
            "`FaultModel(leaders=True)` for nodes; otherwise use partition,kill,pause"
        )
    if beyond := [name for name in requested if name not in within]:
        allow = "add `power=1` to the system's `Tolerance`, " if "power" in beyond and model.foreign else ""
        yield (
            f"{', '.join(beyond)} is beyond the system's fault model, which allows {', '.join(within) or 'none'}; "
            f"{allow}use one of these, or --beyond-tolerance to check safety only"
        )


def _expand_name(name: str, model: FaultModel, within: Sequence[str]) -> Sequence[str]:
    """Expand one name. A name in KINDS expands only to the types that are in `within`, if there are any."""
    if name == "network":
        families = _PORTABLE_PACKET_FAULTS if model.foreign else _matching_names("messages")
    else:
        families = _matching_names(name)
    tolerated = [family for family in families if family in within]
    if name == "disk" and not tolerated and "corruption" in within:
        return ("corruption",)
    return tolerated if tolerated and name in KINDS else families


def _matching_names(name: str) -> Sequence[str]:
    if name == NONE:
        raise UsageError("faults: none cannot be combined with other faults: remove it, or pass it alone")
    names = (*FAMILIES, *PATTERNS)
    matches = [known for known in names if known == name or known.startswith(f"{name}.")]
    if not matches:
        choices = f"swarm, none, or some of {', '.join(KINDS)}"
        suggestion = closest_fault(name, (SWARM, NONE, *KINDS, *names))
        hint = f"did you mean {suggestion}?" if suggestion else f"use {choices}"
        raise UsageError(f"faults: unknown fault type {name!r}; {hint} (see `splitbrain list faults`)")
    return matches
