"""Records which of the declared things a run has reached, and which it has missed.

For example, a monitor watches a message that no server gets in this run. The run passes with the caveat "invariant
one-vote was never evaluated", which counts as one chance. `command_result.py` adds up the chances of all runs, and a
command is inconclusive if they were enough and no run has reached the invariant.

Each function in `SOURCES` yields the subject of each thing that the run has reached, and a caveat for each that it has
missed. A miss has no chances if the run could not have reached its subject.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from splitbrain.checkers.stats import CRASH
from splitbrain.nemesis.family import KILLS, OPERATIONS
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.selection import tolerates
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.assertions import GOALS
from splitbrain.reports.model.caveat import ADMIN_NEVER_SUCCEEDED, NEVER_MET, NEVER_SUCCEEDED, Caveat
from splitbrain.reports.model.reason_codes import UNREACHED, InconclusiveReason
from splitbrain.reports.model.run_counts import ADMIN_PREFIX, INVARIANT_PREFIX

from .bypassed_faults import bypass_caveats
from .caveats import failover, final_reads, leader_targets, selectors
from .missed_faults import requested_faults
from .run_metrics import RunMetrics

NEVER_EVALUATED: Final = "invariant-never-evaluated"
ASSERTION_NOT_REACHED: Final = "assertion-never-reached"


@dataclass(frozen=True)
class Reach:
    reached: tuple[str, ...]
    missed: tuple[Caveat, ...]

    @classmethod
    def of(cls, run: RunMetrics) -> Reach:
        found = [each for source in SOURCES for each in source(run)]
        reached = {each for each in found if isinstance(each, str)}
        missed = (each for each in found if isinstance(each, Caveat) and each.subject not in reached)
        return cls(tuple(sorted(reached)), tuple(missed))

    @property
    def caveats(self) -> list[Caveat]:
        """The misses to print. Reports list assertions in a table instead."""
        return [each for each in self.missed if each.code not in (ASSERTION_NOT_REACHED, NEVER_MET)]

    @property
    def reason(self) -> InconclusiveReason | None:
        """The reason why the run is inconclusive, if it had enough chances on its own."""
        texts = [each.text for each in self.missed if each.had_fair_chance]
        return InconclusiveReason(texts[0], UNREACHED, "vacuous") if texts else None


def _groups(run: RunMetrics) -> Iterator[str | Caveat]:
    """A group that may be killed had a chance if the run had as many random kills as servers. So it is for pauses."""
    model = run.setup.fault_model
    began = [effect for effect in run.finished.effects if effect.started is not None]
    planned = {fault.unit: fault.family for fault in run.finished.faults}
    is_random = not (run.test.schedule or run.test.plan)
    for noun, families in (("kill", KILLS), ("pause", ("pause",))):
        hits = (effect for effect in began if effect.count and effect.family in families)
        hit_groups = {run.groups.get(server) for effect in hits for server in effect.targets}
        attempts = Counter(planned[effect.unit] for effect in began if planned[effect.unit] in families)
        for group, tolerance in model.groups.items():
            subject = f"a {noun} in the group {group}"
            allowed = sum(count for family, count in attempts.items() if tolerates(tolerance, family, model))
            if group in hit_groups:
                yield subject
            elif is_random and allowed >= len(run.groups) and group in run.groups.values():
                text = f"none of {pluralize(allowed, noun)} hit the group {group}: try more seeds, or check `spare`"
                yield Caveat("group-never-hit", text, subject=subject, chances=1)


def _invariants(run: RunMetrics) -> Iterator[str | Caveat]:
    """Some events occur only after a fault, so a run without faults is no chance."""
    evaluated = run.finished.runtime.evaluated_invariants
    if evaluated is None:
        return
    for monitor in run.system.monitors:
        subject = INVARIANT_PREFIX + monitor.name
        if monitor.name in evaluated:
            yield subject
        elif run.test.fail_on == "all" and not run.has_fixed_requests:
            text = f"{subject} was never evaluated, because no server handled one of its `events`"
            yield Caveat(NEVER_EVALUATED, text, subject=subject, chances=_chance_under_faults(run))


def _assertions(run: RunMetrics) -> Iterator[str | Caveat]:
    for assertion in run.finished.runtime.assertions:
        subject = f"the assertion “{assertion.message}”"
        if assertion.is_wanted and assertion.met:
            yield subject
        elif assertion.is_wanted:
            code = NEVER_MET if assertion.kind in GOALS else ASSERTION_NOT_REACHED
            yield Caveat(code, f"{subject} was never met", subject=subject, chances=_chance_under_faults(run))


def _of_runtime(run: RunMetrics) -> Iterator[str | Caveat]:
    yield from run.finished.runtime.reached
    yield from run.finished.runtime.caveats


def _admin_operations(run: RunMetrics) -> Iterator[str | Caveat]:
    """Each call is a chance. A fault that had nothing to do, or no running server, makes none."""
    operations = {unit.fault.unit: unit.operation for unit in run.finished.summary.units}
    calls = defaultdict[str, list[Effect]](list)
    for effect in run.finished.effects:
        if effect.family in OPERATIONS and (name := operations.get(effect.unit)):
            calls[name].append(effect)
    for name, effects in sorted(calls.items()):
        subject = f"a successful admin {name}"
        if any(effect.count for effect in effects):
            yield subject
        else:
            made = [effect for effect in effects if not effect.downgraded]
            text = f"admin {name} never succeeded: {made[-1].detail if made else effects[-1].downgraded}"
            yield Caveat(ADMIN_NEVER_SUCCEEDED, text, ADMIN_PREFIX + name, subject, chances=len(made))


def _operations(run: RunMetrics) -> Iterator[str | Caveat]:
    """Each invocation is a chance."""
    attempts = Counter[str]()
    for (f, outcome), count in run.finished.history.counts.items():
        attempts[f] += count
        if outcome == "ok":
            yield f"a successful {f}"
    if not run.has_fixed_requests:
        for f in sorted(attempts.keys() - {CRASH}):
            text = f"no {f} succeeded in {pluralize(attempts[f], 'attempt')}"
            yield Caveat(NEVER_SUCCEEDED, text, subject=f"a successful {f}", chances=attempts[f])


def _chance_under_faults(run: RunMetrics) -> int:
    return int(bool(run.effective_faults) and not run.has_fixed_requests)


SOURCES: Final[tuple[Callable[[RunMetrics], Iterator[str | Caveat]], ...]] = (
    *(failover, final_reads, selectors, leader_targets, requested_faults, _groups, bypass_caveats),
    *(_invariants, _assertions, _of_runtime, _admin_operations, _operations),
)
