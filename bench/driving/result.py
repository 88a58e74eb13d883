"""Grades a run (valid, invalid, vacuous, inert, …), and builds its record with the reason for the grade."""

from collections import Counter
from collections.abc import Iterator, Sequence

from splitbrain.checkers.stats import ERRORS
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.history import History
from splitbrain.nemesis.effects import inert
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.reports.clients import client_names, renamed
from splitbrain.reports.fault_phase import PARTS, served
from splitbrain.reports.record import Crash, Finding, Grade, Liveness, RunRecord
from splitbrain.systems.system import Deployment, System

from ..definition.test import Test
from ..judging.grades import beyond, grade_broken, grade_history
from ..judging.live_check import Watch
from ..judging.stages import Verdicts
from .driver import Played
from .measurement import Measured
from .replay_command import again, command, facts


def record_of(
    test: Test,
    played: Played,
    measured: Measured,
    judged: Verdicts,
    interrupted: str,
    warnings: Sequence[str],
    watch: Watch | None,
) -> RunRecord:
    """All that reports say of a run, once its history was judged; `interrupted` says what ended it before its time."""
    summary, effects = played.summary, played.effects
    grade, sentence = grade_run(
        played.history,
        judged.verdicts,
        summary.findings,
        summary.liveness,
        played.faults,
        effects,
        watch.stopped if watch else "",
        summary.crashes,
        summary.healed_at,
    )
    if grade == "valid" and summary.healed_at is not None:
        grade, sentence = measured.objection or (grade, _passed(sentence, measured))
    if grade not in ("invalid", "crashed") and ERRORS not in sentence:
        sentence += measured.errors
    if objection := played.world.objection:
        if grade in ("valid", "vacuous", "inert") and not interrupted:
            grade, sentence = objection
        else:
            warnings = (objection[1], *warnings)
    if interrupted and grade != "crashed":
        grade, sentence = "interrupted", interrupted
    names = client_names(played.history.operations) if grade != "valid" else {}
    return RunRecord(
        grade=grade,
        sentence=sentence,
        facts=(*facts(test), *played.world.facts),
        command=command(test),
        again="runs the same test again" if played.interrupted else again(test, played.world.trace),
        healed_at=summary.healed_at,
        ended_at=summary.ended_at,
        effects=effects,
        findings=summary.findings,
        liveness=summary.liveness,
        event_log=played.world.trace.hash,
        clients=test.clients,
        warnings=tuple(warnings),
        beyond=tuple(renamed(line, names) for line in beyond(judged.graded)),
        crashes=summary.crashes,
        waited=summary.waited,
        started_at=summary.started_at,
        tested=measured.tested,
    )


def grade_run(
    history: History,
    verdicts: Sequence[Verdict],
    findings: Sequence[Finding],
    liveness: Liveness,
    plan: Sequence[Fault],
    effects: Sequence[Effect],
    stopped: str = "",
    crashes: Sequence[Crash] = (),
    healed_at: int | None = None,
) -> tuple[Grade, str]:
    """The grade of a whole run, and the sentence that says why: crashed, invalid, else the first reason not to pass it.

    `stopped` says what ended it before its time, if anything did, `healed_at` when all faults were over (nanoseconds).
    A run in which hardly anything succeeded before that is vacuous: nobody knows what the system does under faults.
    """
    if stopped:
        grade, sentence = grade_run(history, verdicts, findings, liveness, plan, effects, crashes=crashes)
        return grade, f"{sentence}; {stopped}"
    broken = grade_broken(verdicts, findings, liveness, crashes)
    if broken is not None:
        return broken
    grade, sentence = grade_history(history, verdicts)
    if grade == "valid" and inert(plan, effects):
        planned = "1 fault was planned, and it" if len(plan) == 1 else f"{len(plan)} faults were planned, and not one"
        return "inert", f"{planned} had {'no' if len(plan) == 1 else 'an'} effect"
    if grade != "valid" or healed_at is None:
        return grade, sentence
    under_faults = served(history, effects, healed_at)
    if under_faults is not None and under_faults.hardly:
        amid = sum(under_faults.succeeded)
        return "vacuous", (
            f"hardly anything succeeded under faults: {amid:,} of {sum(under_faults.invoked):,} operations, "
            f"in {under_faults.parts} of {PARTS} equal slices of that time"
        )
    return grade, sentence


def warnings_of(test: Test, system: System, played: Played, watch: Watch | None, watched: bool) -> tuple[str, ...]:
    """What happened in a run that nobody asked for; `watched` says whether its invariants were looked at."""
    unwatched = f"the invariants of {test.system} are checked only in the simulator; run it there too"
    return (
        *(f"{lost}; check its host, and run again" for lost in played.summary.lost),
        *played.summary.warnings,
        *_excused(played.summary.crashes),
        *played.world.warnings,
        *(watch.warnings if watch else ()),
        *((unwatched,) if system.monitors and not watched else ()),
    )


def unpromised(system: System, deployment: Deployment) -> tuple[str, ...]:
    """A warning where the fault model and the deployment call a group differently: faults are drawn for neither."""
    promised, there = set(system.fault_model.groups), set(deployment.groups.values())
    if not there - promised or not promised - there:  # a group may be of no server, or promise nothing
        return ()
    named, others = (", ".join(map(repr, sorted(groups))) for groups in (promised - there, there - promised))
    return (
        f"the fault model names the group {named}, but the servers are in {others}, so the faults allowed for that "
        "group are not injected; use the same name in both",
    )


def _passed(sentence: str, measured: Measured) -> str:
    """The reason of the checkers, followed by what the run has tested."""
    tested = measured.tested
    families = tested.families and f"faults: {tested.families}"
    parts = (sentence, f"{tested.succeeded:,} succeeded", tested.phrase, families, measured.caveat)
    return "; ".join(filter(None, parts))


def _excused(crashes: Sequence[Crash]) -> Iterator[str]:
    """The crashes that a fault excuses, a line for each node: one may end again and again."""
    times = Counter(crash.node for crash in crashes if crash.excuse)
    for node, count in times.items():
        first = next(crash for crash in crashes if crash.node == node and crash.excuse)
        again = f" (the first of {count} times)" if count > 1 else ""
        yield f"after {first.excuse}, of which its fault model promises nothing, {first.sentence}{again}; see its log"
