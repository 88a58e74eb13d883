"""Finds the faults that the user requested, and that the run did not inject as requested.

For example, a run with `--faults kill,partition` ends before its first kill. It gets the caveat "--faults kill never
fired", so that a pass is not mistaken for a test of kills.

The user either writes each fault (`test.schedule`), or names the types of random faults (`test.faults`). Each fault has
an `Effect`, which records its outcome: `started` is None if it never fired.
"""

from collections import defaultdict
from collections.abc import Iterator

from splitbrain.nemesis.fault import Effect, Fault, Trigger
from splitbrain.nemesis.selection import NONE, SWARM, families_named
from splitbrain.reports.model.caveat import Caveat
from splitbrain.support.lists import listed

from .declarations import enabling_advice
from .run_metrics import RunMetrics


def missed_faults(run: RunMetrics) -> tuple[Caveat, ...]:
    """Return at most one caveat of each code. There are none if the run ended early or a search chose its faults."""
    test = run.test
    # A search passes its faults in `test.plan`. `test.probe` is a user's command that replaces the faults.
    if run.finished.summary.healed_at is None or test.plan is not None or test.probe is not None:
        return ()
    texts = {
        "fault-never-fired": "; ".join(_unfired_in_schedule(run)) if test.schedule else _unfired_types(run),
        "fault-weakened": _weakened_in_schedule(run),
    }
    return tuple(Caveat(code, text) for code, text in texts.items() if text)


def refusal_advice(run: RunMetrics) -> list[str]:
    """Return the declarations that would allow the user's refused or weakened faults."""
    limited = {effect.unit for effect in run.finished.effects if effect.downgraded}
    advice = (enabling_advice(run, fault) for fault in run.test.schedule if fault.unit in limited)
    return [*dict.fromkeys(filter(None, advice))]


def _unfired_in_schedule(run: RunMetrics) -> Iterator[str]:
    units = defaultdict[tuple[str, str], list[str]](list)  # by fault type and reason
    for fault, effect in zip(run.finished.faults, run.finished.effects, strict=True):
        if effect.started is not None:
            continue
        if isinstance(fault.at, Trigger):
            reason = f"its `{fault.at.moment}` trigger did not occur in time; check the trigger"
        else:
            reason = "the run ended first; raise --time or --operations"
        units[fault.family, reason].append(str(fault.unit))
    for (family, reason), ids in units.items():
        yield f"{'faults' if len(ids) > 1 else 'fault'} {listed(ids)} ({family}) never fired: {reason}"


def _unfired_types(run: RunMetrics) -> str:
    """Check the fault types and patterns in --faults."""
    outcomes = zip(run.finished.faults, run.finished.effects, strict=True)
    fired = {name for fault, effect in outcomes if effect.started is not None for name in _names_of(fault, effect)}
    # `swarm` (a random subset) and `none` promise no particular fault.
    names = [name for name in map(str.strip, run.test.faults.split(",")) if name not in (SWARM, NONE)]
    unfired = []
    for name in names:
        families = families_named(name, run.system.fault_model)
        if families and fired.isdisjoint(families):
            unfired.append(name)
    return f"--faults {','.join(unfired)} never fired: try more seeds or a longer run" if unfired else ""


def _names_of(fault: Fault, effect: Effect) -> list[str]:
    """Return the --faults names that this fault satisfies: its type, and any matching patterns.

    A pattern is a named combination of faults (see `splitbrain list faults`). Faults do not record their pattern, so it
    is recognized by a typical feature. For example, `leaders` generates faults that wait for an event on a primary.
    """
    trigger = fault.at if isinstance(fault.at, Trigger) else None
    patterns = {
        "moving": fault.family == "partition",
        "leaders": trigger is not None and trigger.node == "primaries",
        "replies": fault.shape == "replies",
        "late": fault.family == "messages.hold",
        "kinds": bool(fault.type),
        "late-answers": fault.family == "links.hold",
        "between-writes": trigger is not None and trigger.moment == "writes",
        "away": trigger is not None and trigger.moment == "served",
    }
    return [effect.family, *(name for name, matches in patterns.items() if matches)]


def _weakened_in_schedule(run: RunMetrics) -> str:
    """Describe the user's faults that were weakened. Skip shrunk runs, whose schedule the user did not write."""
    if not run.test.schedule or run.has_fixed_requests:
        return ""
    # `downgraded` describes how a fault was weakened to stay within the system's fault model.
    weakened = (effect for effect in run.finished.effects if effect.downgraded)
    changes = [f"fault {effect.unit} ({effect.family}) was limited: {effect.downgraded}" for effect in weakened]
    changes += refusal_advice(run)
    if changes and not run.test.beyond_tolerance:
        changes.append("--beyond-tolerance lifts the limits of the fault model")
    return "; ".join(changes)
