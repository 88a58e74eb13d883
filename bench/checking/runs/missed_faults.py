"""Finds the faults that the user requested, and that the run did not inject as requested.

For example, a run with `--faults kill,partition` ends before its first kill. It gets the caveat "--faults kill never
fired", so that a pass is not mistaken for a test of kills.

The user either writes each fault (`test.schedule`), or names the types of random faults (`test.faults`). Each fault has
an `Effect`, which records its outcome: `started` is None if it never fired.
"""

from collections.abc import Iterator
from typing import Final

from splitbrain.nemesis.effects import disturbing_faults
from splitbrain.nemesis.family import OPERATIONS
from splitbrain.nemesis.fault import Effect, Fault, Trigger
from splitbrain.nemesis.schedule_file import is_schedule_file
from splitbrain.nemesis.selection import NONE, SWARM, families_named
from splitbrain.reports.model.caveat import Caveat

from .declarations import enabling_advice
from .run_metrics import RunMetrics

NEVER_FIRED: Final = "fault-never-fired"


def requested_faults(run: RunMetrics) -> Iterator[str | Caveat]:
    """Yield the subject of each requested fault that was injected, and a caveat for the others. See reach.py."""
    if run.test.probe is None:  # A probe is a user's command that replaces the faults.
        found = _scheduled_faults(run) if run.test.schedule else _named_types(run)
        yield from (each for each in found if isinstance(each, str) or _had_all_faults(run))


def missed_faults(run: RunMetrics) -> list[str]:
    """Describe the faults that were not injected as requested, for the warnings of a run with any verdict."""
    missed = (each.text for each in requested_faults(run) if isinstance(each, Caveat))
    return [*missed, *filter(None, [weakened_in_schedule(run)])]


def scheduled_name(run: RunMetrics, fault: Fault) -> str:
    """Name a fault of the user's schedule. The tests of a campaign may have different schedule files."""
    file = f" of {run.test.faults}" if is_schedule_file(run.test.faults) else ""
    return f"fault {fault.unit} ({fault.family}){file}"


def refusal_advice(run: RunMetrics) -> list[str]:
    """Return the declarations that would allow the user's refused or weakened faults."""
    limited = {effect.unit for effect in run.finished.effects if effect.downgraded}
    advice = (enabling_advice(run, fault) for fault in run.test.schedule if fault.unit in limited)
    return [*dict.fromkeys(filter(None, advice))]


def _had_all_faults(run: RunMetrics) -> bool:
    """Whether the run reached the end of fault injection, and no search has replaced the user's faults."""
    return run.finished.summary.healed_at is not None and run.test.plan is None


def _scheduled_faults(run: RunMetrics) -> Iterator[str | Caveat]:
    # A fix may leave a shrunk test's fault without an effect. An administrative operation has a caveat of its own.
    disturbing = () if run.has_fixed_requests else disturbing_faults(run.finished.faults)
    need_effect = {fault.unit for fault in disturbing if fault.family not in OPERATIONS}
    for fault, effect in zip(run.finished.faults, run.finished.effects, strict=True):
        subject = scheduled_name(run, fault)
        if effect.started is None and isinstance(fault.at, Trigger):
            problem = f"never fired: its `{fault.at.moment}` trigger did not occur in time; check the trigger"
        elif effect.started is None:
            problem = "never fired: the run ended first; raise --time or --operations"
        elif fault.unit in need_effect and not (effect.count or effect.moot):
            problem = "had no effect: check its targets and its time"
        else:
            yield subject
            continue
        yield Caveat(NEVER_FIRED, f"fault {fault.unit} ({fault.family}) {problem}", subject=subject, chances=1)


def _named_types(run: RunMetrics) -> Iterator[str | Caveat]:
    """Check the fault types and patterns in --faults. `swarm` (a random subset) and `none` promise no fault."""
    names = [name for name in map(str.strip, run.test.faults.split(",")) if name not in (SWARM, NONE)]
    if not names or is_schedule_file(run.test.faults):
        return
    outcomes = zip(run.finished.faults, run.finished.effects, strict=True)
    fired = {name for fault, effect in outcomes if effect.started is not None for name in _names_of(fault, effect)}
    for name in names:
        subject = f"--faults {name}"
        families = families_named(name, run.system.fault_model)
        if not fired.isdisjoint(families):
            yield subject
        elif families:
            yield Caveat(
                NEVER_FIRED, f"{subject} never fired: try more seeds or a longer run", subject=subject, chances=1
            )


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


def weakened_in_schedule(run: RunMetrics) -> str:
    """Describe the user's faults that were weakened. Skip shrunk runs, whose schedule the user did not write."""
    if not run.test.schedule or run.has_fixed_requests or not _had_all_faults(run):
        return ""
    # `downgraded` describes how a fault was weakened to stay within the system's fault model.
    weakened = (effect for effect in run.finished.effects if effect.downgraded)
    changes = [f"fault {effect.unit} ({effect.family}) was limited: {effect.downgraded}" for effect in weakened]
    changes += refusal_advice(run)
    if changes and not run.test.beyond_tolerance:
        changes.append("--beyond-tolerance lifts the limits of the fault model")
    return "; ".join(changes)
