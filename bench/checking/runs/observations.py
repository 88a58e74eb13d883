"""Lists a run's failures, each with the limits that may explain it. decision.py decides which of them count."""

import re
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.nemesis.injection.expected_exits import DISK_ERRORS, DISK_STALL
from splitbrain.reports.model import reason_codes
from splitbrain.reports.model.failure import Failure, FailureSource, failure_from
from splitbrain.reports.model.origin import may_excuse
from splitbrain.reports.model.record import Crash, Finding, Liveness
from splitbrain.systems.log_patterns import IGNORE_IN_LOG

from ...definition.catalogue import TESTS
from ...runtimes.crashes.error_kinds import GO_RUNTIME_ERROR
from ..decision import Explanation, Observed
from ..grades import failure_sentences
from .declarations import declaration_with
from .expiry import ExpiryDeclarations
from .failed_programs import early_failure
from .missed_recovery import missed_recovery
from .refused_moves import refused_move_explanations
from .run_metrics import RunMetrics
lazy from .responses.record import ambiguity_in_recovery


def observed_failures(run: RunMetrics, verdicts: Sequence[Verdict], findings: Sequence[Finding]) -> list[Observed]:
    """Return the run's failures. The crashes come first, in the order of `summary.crashes`."""
    summary = run.finished.summary
    had_faults = any(effect.started is not None for effect in run.finished.effects)
    sentences = failure_sentences(verdicts, summary.crashes, findings, summary.liveness, had_faults=had_faults)
    observed = [_observed(source, sentence, run) for source, sentence in sentences]
    if run.test.workload == TESTS and (program := early_failure(run.finished)):
        sentence = f"{program.f} failed before any test had succeeded, and passed later ({program.error})"
        advice = "if the application was still starting, add a `healthcheck` that passes only once it is ready"
        startup = Explanation(reason_codes.EARLY_TEST_FAILURE, f"{sentence}; {advice}")
        observed.append(Observed(sentence, program.f, explanations=(startup,)))
    if unrecovered := missed_recovery(run):
        jump = _chosen_jump(summary.ended_at, unrecovered.sentence, run)
        observed.append(replace(unrecovered, explanations=(*jump, *unrecovered.explanations)))
    return observed


def _observed(source: FailureSource, sentence: str, run: RunMetrics) -> Observed:
    failure = failure_from(source, run.finished.history, run.finished.summary.ended_at)
    explanations = (
        *_chosen_jump(failure.time, sentence, run),
        *_recorded_explanations(source, run),
        *refused_move_explanations(failure, run),
        *_time_skip(failure, sentence, run),
        *_incomplete_heal(failure, run),
    )
    return Observed(sentence, failure.name, isinstance(source, Crash), failure.origin.is_bug_signal, explanations)


def _recorded_explanations(source: FailureSource, run: RunMetrics) -> Iterator[Explanation]:
    """Yield the explanations that the runtime or the client recorded with a failure."""
    if isinstance(source, Crash) and may_excuse(source.excuse, source.origin):
        yield _of_exit(source, run)
    if isinstance(source, Finding) and source.is_ignored:
        yield Explanation(remark=f"{source.title}, which --fail-on {run.test.fail_on} does not count", is_declared=True)
    has_responses = isinstance(source, Liveness) and run.finished.summary.exchanges
    if has_responses and (unclear := ambiguity_in_recovery(run.finished)):  # A response may have been a result.
        yield Explanation(unclear.code, unclear.sentence)


def _of_exit(crash: Crash, run: RunMetrics) -> Explanation:
    """Explain an exit by its `excuse`. Equal exits of one server get the same remark, which is printed once."""
    if crash.excuse == IGNORE_IN_LOG:  # The watcher records each distinct report once.
        return Explanation(remark=f"{crash.sentence}, which matches {IGNORE_IN_LOG}", is_declared=True)
    first, *later = (
        each
        for each in run.finished.summary.crashes
        if (each.node, each.excuse) == (crash.node, crash.excuse) and may_excuse(each.excuse, each.origin)
    )
    count_note = f" (the first of {len(later) + 1} times)" if later else ""
    exits = f"{first.sentence}{count_note}; see its log"
    if crash.excuse == DISK_STALL:
        question = (
            f"while its sync hung, {crash.sentence}; set `watchdog` in its Tolerance (or `x-splitbrain`) to True if it "
            "exits on a slow disk by design, or to False to count this as a crash"
        )
        remark = f"during a disk stall, which may trigger the declared watchdog, {exits}"
        return Explanation(reason_codes.DISK_STALL_EXIT, question, remark, run.tolerance_of(crash.node).watchdog)
    if crash.excuse == "idle":
        remark = f"after skipped time, which may trigger the declared expiry, {exits}"
        return Explanation(remark=remark, is_declared=run.tolerance_of(crash.node).expiry is True)
    if crash.excuse == DISK_ERRORS:
        is_deliberate = not re.search(GO_RUNTIME_ERROR, crash.origin.reason if crash.origin else "")
        return Explanation(remark=f"after its disk errors, as `disk_errors` allows, {exits}", is_declared=is_deliberate)
    remark = f"after {crash.excuse}, which is outside the fault model, {exits}"
    return Explanation(remark=remark, is_declared=True, covers_bug_signals=crash.excuse == "corruption")


def _chosen_jump(time: int, sentence: str, run: RunMetrics) -> Iterator[Explanation]:
    """Explain a failure at `time` by an earlier, undeclared jump that the search chose. A user's jump is declared."""
    if reason_codes.CLOCK_JUMP not in run.test.chosen or run.test.beyond_tolerance:
        return
    begun = {effect.unit for effect in run.finished.effects if effect.started is not None and effect.started <= time}
    jumps = (
        (run.tolerance_of(server), abs(amount))
        for unit in run.finished.summary.units
        if unit.fault.family == "clock.jump" and unit.fault.unit in begun
        for server, amount in zip(unit.nodes, unit.amounts, strict=True)
    )
    if any(each.clock_jumps is None and size > each.jump for each, size in jumps):
        advice = (
            f"declare `{declaration_with(run.setup, clock_jumps=True)}` to count this as a failure, "
            f"or `{declaration_with(run.setup, clock_jumps=False)}` if the system relies on its wall clock"
        )
        yield Explanation(reason_codes.CLOCK_JUMP, f"after a clock jump, {sentence}; {advice}")


def _time_skip(failure: Failure, sentence: str, run: RunMetrics) -> Iterator[Explanation]:
    """Explain a failure by an earlier time skip that the search chose, or by declared expiry in a run of only skips.

    The declaration alone does not let the run pass, because the run has then tested nothing. A search replaces it.
    """
    effects = run.finished.effects
    skips = (effect.started for effect in effects if effect.family == "idle" and effect.started is not None)
    if not any(started <= failure.time for started in skips):
        return
    declarations = ExpiryDeclarations(run.setup)
    is_declared = declarations.permits(failure)
    is_chosen = reason_codes.SKIPPED_TIME in run.test.chosen
    if is_declared is None and is_chosen:
        yield Explanation(reason_codes.SKIPPED_TIME, f"after skipped time, {sentence}; {declarations.advice()}")
    elif is_declared and (is_chosen or all(effect.family == "idle" for effect in effects)):
        advice = "the declared `expiry` may explain this, so this run needs shorter `idle` faults or none"
        yield Explanation(reason_codes.SKIPPED_TIME, f"after skipped time, {sentence}; {advice}")


def _incomplete_heal(failure: Failure, run: RunMetrics) -> Iterator[Explanation]:
    """The checks after the heal assume that all faults have ended. Crashes and earlier violations do not."""
    healed_at = run.finished.summary.healed_at
    if healed_at is None or failure.kind in ("crash", "invariant") or failure.time < healed_at:
        return
    runtime = run.finished.runtime
    because = f"because this may explain the run's failure ({failure.name})"
    if runtime.failed_after_start:
        question = f"{runtime.failed_after_start}; fix that function or the server, {because}"
        yield Explanation(reason_codes.FAILED_AFTER_START, question)
    if runtime.failed_undo:  # An operation such as read-only mode has stayed in effect.
        yield Explanation(reason_codes.FAILED_UNDO, f"{runtime.failed_undo}; fix that step or the server, {because}")
