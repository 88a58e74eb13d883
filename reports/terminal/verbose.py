"""Builds the verbose terminal output of one run, as lines with a tone.

A *tone*, such as `bad`, selects a line's style. `record.story` has a failure's key events and conclusions. Imports are
inside functions so that a valid verdict does not load them.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
lazy from splitbrain.histories.timings import timings_of

from ..formatting.labels import display_facts, fault_name, verdict_label, verdict_name
from ..formatting.text import duration, pluralize, sanitize_text, truncate_text
from ..formatting.times import TimeFormat
from .line import TONES, Line, Tone
lazy from ..counterexample.explain import explanations
lazy from ..counterexample.responses import response_lines, without_routine_rejections
lazy from ..events.schema import CONTEXT, RELEVANT
lazy from ..metrics.crash_points import location_label
lazy from ..metrics.fault_phase import under_faults
lazy from ..metrics.latency import counts, filled_columns
lazy from ..model.checked_run import CheckedRun, shrinkage
lazy from ..model.record import RunRecord, Size
lazy from ..model.violation import Violation
lazy from .event_table import conclusion_lines, state_lines, stuck_lines, table_lines

MAX_COUNTEREXAMPLES: Final = 5
"""The maximum number of counterexamples in the terminal. The HTML report has more."""

MAX_FAULTS: Final = 20
"""The maximum number of faults in the terminal. The HTML report lists all."""


def summary(record: RunRecord, history: History, verdicts: Sequence[Verdict]) -> tuple[Line, ...]:
    """Return the verdict line, followed by all details."""
    return (headline(record), *details(record, history, verdicts))


def headline(record: RunRecord) -> Line:
    """Return the line with the verdict and its reason."""
    return Line(f"{verdict_label(record.grade)}  {record.sentence}", TONES.get(record.grade, "unsure"), verdict=True)


def details(
    record: RunRecord,
    history: History,
    verdicts: Sequence[Verdict],
    smallest: CheckedRun | None = None,
    width: int = 120,
) -> tuple[Line, ...]:
    """Return the lines below the verdict. If the run was shrunk, the key events come from the `smallest` run."""
    return (
        *_facts(record),
        *_evidence(record, history, verdicts),
        *_weaker_guarantees(record),
        *_verdicts(record, verdicts),
        *finding_lines(record),
        *_liveness(record),
        *location_lines(record if smallest is None else smallest.record),
        *_operations(record, history),
        *_faults(record, history),
        *(Line(f"warning: {sanitize_text(text)}", "unsure") for text in (*record.warnings, *history.warnings)),
        *(Line(f"ignored error: {sanitize_text(error.sentence, 1_000)}") for error in record.ignored_errors),
        *(
            key_event_lines(record, width)
            if smallest is None
            else _shrunk_run(smallest, record.size(len(history)), width)
        ),
        *_reproduce_lines(record, is_original=smallest is not None),
    )


def location_lines(record: RunRecord) -> Iterator[Line]:
    """Yield the results of reruns: the failure's location and needs, and whether clients can see it."""
    if record.place:
        label = location_label(record.effects)
        if record.story is None or label not in dict(record.story.conclusions):
            yield Line(f"{label}: {sanitize_text(record.place, 1_000)}", "strong")
    if record.required_kinds_text:
        yield Line(f"Required faults: {record.required_kinds_text}", "strong")
    if record.exclusion:
        yield Line(record.exclusion, "dim")
    if record.carried_on:  # The result of searching for a client-visible violation after a broken invariant.
        yield Line(record.carried_on, "dim")


def shrunk_lines(small: Size, recorded: Size) -> Iterator[Line]:
    """Yield the heading of the shrunk run."""
    yield Line("")
    yield Line(shrinkage(small, recorded), "strong")


def violation_lines(violation: Violation, *, labelled: bool = False) -> Iterator[Line]:
    """Yield the violation, its counterexample, and the expected responses."""
    yield Line(
        f"{violation.heading}: {sanitize_text(violation.title if violation.log else violation.sentence, 1_000)}", "bad"
    )
    yield from evidence_lines(violation, labelled=labelled)


def evidence_lines(violation: Violation, *, labelled: bool = False) -> Iterator[Line]:
    """Yield the operations that prove a violation, or the log and traceback of a crash."""
    yield from (Line(f"    {sanitize_text(text, 1_000)}") for text in violation.log)
    if labelled and violation.evidence and violation.operation is not None:
        yield Line("  Counterexample (only the operations that prove the violation):", "dim")
    yield from (_evidence_line(text) for text in (*violation.evidence, violation.expected) if text)


def finding_lines(record: RunRecord) -> Iterator[Line]:
    """Yield a line for each broken invariant and failed check."""
    clock = TimeFormat(record.started_at)
    for finding in record.findings:
        where = clock.at(finding.time) if finding.is_check else f"{finding.node}, {clock.at(finding.time)}"
        yield Line(f"{finding.title} ({where}): {sanitize_text(finding.sentence, 1_000)}", "bad")


def key_event_lines(record: RunRecord, width: int) -> Iterator[Line]:
    """Yield the table of key events, and the conclusions."""
    if record.story is not None:
        yield from (Line(""), *stuck_lines(record.story), Line("Key events:", "strong"))
        yield from table_lines(record.story.table, record.started_at, width)
        yield from state_lines(record.story, width)
        yield from conclusion_lines(record.story)
        yield from raw_response_lines(record)


def raw_response_lines(record: RunRecord, *, is_brief: bool = False) -> Iterator[Line]:
    """Yield a declared store's raw requests and responses for the counterexample's operations.

    The counterexample of a string has each of its appends, so only the operations of the key events are kept.
    """
    steps = record.story.sentences if record.story else ()
    operations = {step.operation for step in steps if step.rank <= (RELEVANT if is_brief else CONTEXT)}
    if exchanges := [each for each in record.responses if each.operation in operations] or record.responses:
        yield from map(Line, response_lines(without_routine_rejections(exchanges) if is_brief else exchanges))


def event_lines(record: RunRecord) -> Iterator[Line]:
    """Yield the events in `results.json`, for a run without a stored trace."""
    trace_summary = record.story
    clock = TimeFormat(record.started_at, 4)
    if trace_summary is None or not trace_summary.events:
        return
    yield Line("")
    has_code = any(event.code for event in trace_summary.events)
    suffix = ", each with the lines that it executed" if has_code else ""
    yield Line(f"Relevant events{suffix}:", "strong")
    first_seen: dict[str, int] = {}
    for event in trace_summary.events:
        when = clock.at(event.time)
        yield Line(f"  {when}  {event.text}")
        if event.code:
            earlier = first_seen.setdefault(event.code, event.time)
            code = event.code if earlier == event.time or len(event.code) < 30 else f"same as at {clock.at(earlier)}"
            yield Line(f"  {'':{len(when)}}    {code}", "dim")
    if trace_summary.states:
        yield from (Line(""), Line("Final server state:", "strong"))
        yield from (Line(f"  {text}") for text in trace_summary.states)


def value_flow_lines(record: RunRecord) -> Iterator[Line]:
    """Show where the counterexample's values appeared in the transfers and files of external programs."""
    trails = record.story.trails if record.story else ()
    for trail in trails:
        yield from (Line(""), Line(f"{trail.heading} (a byte search can miss or misidentify a value):", "strong"))
        yield from (Line(f"  {text}") for text in trail.lines)


def aligned(rows: Sequence[tuple[str, ...]], left: int) -> Iterator[str]:
    """Format rows as columns. The first `left` columns are left-aligned, and the others right-aligned."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        cells = (
            cell.ljust(width) if position < left else cell.rjust(width)
            for position, (cell, width) in enumerate(zip(row, widths, strict=True))
        )
        yield "  ".join(cells).rstrip()


def _facts(record: RunRecord) -> Iterator[Line]:
    width = max((len(name) for name, _ in record.facts), default=0)
    yield from (Line(f"  {name.ljust(width)}  {sanitize_text(value)}") for name, value in display_facts(record.facts))


def _evidence(record: RunRecord, history: History, verdicts: Sequence[Verdict]) -> Iterator[Line]:
    explained = [item for verdict in verdicts for item in explanations(verdict, history, record.started_at)]
    for explanation in explained[:MAX_COUNTEREXAMPLES]:
        yield Line("")
        first, *rest = explanation.lines()
        yield Line(f"{anomaly_name(explanation.anomaly)}: {first}", "bad")
        yield from map(_evidence_line, rest)
    if len(explained) > MAX_COUNTEREXAMPLES:
        yield Line(
            f"  … and counterexamples for {pluralize(len(explained) - MAX_COUNTEREXAMPLES, 'more key')} in the report",
            "dim",
        )


def _evidence_line(text: str) -> Line:
    return Line(f"  {text}", "bad" if text.startswith("> ") else "plain")  # `>` marks the invalid operation.


def _shrunk_run(run: CheckedRun, recorded: Size, width: int) -> Iterator[Line]:
    yield from shrunk_lines(run.size, recorded)
    if run.violation is not None:
        yield from violation_lines(run.violation)
    yield from key_event_lines(run.record, width)


def _weaker_guarantees(record: RunRecord) -> Iterator[Line]:
    if record.beyond:  # The guarantees that a non-linearizable history still satisfies.
        yield Line("")
        yield from (Line(sanitize_text(text)) for text in record.beyond)


def _verdicts(record: RunRecord, verdicts: Sequence[Verdict]) -> Iterator[Line]:
    tones: dict[Validity, Tone] = {Validity.VALID: "good", Validity.INVALID: "bad", Validity.UNKNOWN: "unsure"}
    has_no_successes = record.tested is not None and not record.tested.succeeded
    yield Line("")
    for verdict in verdicts:
        reason = "nothing to check" if has_no_successes and verdict.validity is Validity.VALID else verdict.reason
        yield Line(f"{verdict.checker}: {verdict_name(verdict.validity)}. {reason}", tones[verdict.validity])


def _liveness(record: RunRecord) -> Iterator[Line]:
    if record.liveness.sentence:
        tone: Tone = "bad" if record.liveness.is_violated else "plain"
        yield Line(f"liveness: {sanitize_text(record.liveness.sentence)}", tone)


def _operations(record: RunRecord, history: History) -> Iterator[Line]:
    stats = counts(timings_of(history, record.warmed_at))
    columns = filled_columns(stats, median="median", p99="p99", longest="max")
    rows = [("operations", "", "count", *columns.values())]
    for row in stats:
        times = (duration(getattr(row, field)) for field in columns)
        rows.append((sanitize_text(row.f), row.outcome, f"{row.count:,}", *times))
    yield Line("")
    for position, text in enumerate(aligned(rows, left=2)):
        yield Line(f"  {text}", "dim" if position == 0 else "plain")
    if record.warm_up_note:
        yield Line(f"  {record.warm_up_note}", "dim")


def _faults(record: RunRecord, history: History) -> Iterator[Line]:
    if not record.effects:
        return
    clock = TimeFormat(record.started_at)
    rows = [("faults", "targets", "active", "effect")]
    for effect in record.effects[:MAX_FAULTS]:
        # `done` reads like `3 nodes killed`. `downgraded` says why the fault did less than was planned.
        result = effect.done + (f" ({effect.downgraded})" if effect.downgraded else "")
        targets = truncate_text(effect.detail, 80) or ", ".join(effect.targets) or "–"
        rows.append(
            (
                f"{fault_name(effect.family)} #{effect.unit}",
                targets,
                clock.between(effect.started, effect.stopped),
                result,
            )
        )
    yield Line("")
    for position, text in enumerate(aligned(rows, left=4)):
        yield Line(f"  {text}", "dim" if position == 0 else "plain")
    if len(record.effects) > MAX_FAULTS:
        yield Line(f"  … and {pluralize(len(record.effects) - MAX_FAULTS, 'more fault')} in the report", "dim")
    if record.tested is not None and record.tested.episodes:  # Fault counts by type.
        yield Line(f"faults with an effect: {record.tested.families}")
    yield from (Line(text) for text in under_faults(record, history))


def _reproduce_lines(record: RunRecord, *, is_original: bool) -> Iterator[Line]:
    if record.command:
        yield Line("")
        yield Line(f"{record.command_label}{' (original run)' if is_original else ''}:", "dim")
        yield Line(f"  {record.command}", "command")
