"""The view model of one run for the report's templates. Its values are computed on demand."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final, Literal

from markupsafe import Markup

from splitbrain.checkers.checker import Checker
from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.history import History
from splitbrain.histories.selection import at_rows, indexes_of, rows_on

from ...events.schema import Field, Trace
from ...formatting.fault_spans import spans
from ...formatting.times import TimeFormat, format_of, has_durations
from ...metrics.crash_points import location_label
from ...metrics.fault_phase import under_faults
from ...metrics.latency import LatencyStats, counts, filled_columns
from ...model.assertions import Assertion
from ...model.checked_run import CheckedRun
from ...model.signal_crash import has_replayable_signal
from ...trace.from_history import trace_of_history
from ...trace.stuck_operation import stuck_operation
from ..charts import Charts, charts
from ..linearization import Linearization, linearization_of
from ..timeline import Axis, timeline
from .data import RunData, run_data, window_of
from .fault_rows import FaultRow, fault_rows
from .packing import packed
lazy from ...counterexample.explain import Explanation, explanations
lazy from .redaction import without_host_errors

MAX_COUNTEREXAMPLES: Final = 50
"""The maximum number of counterexamples shown per checker."""
MAX_EXACT_POINTS: Final = 1_000
"""The plots show this many operations at their exact times, and round the others."""


@dataclass(frozen=True)
class RunView:
    """`adapted` is the history that the `checkers` received, if it differs from the run's."""

    name: Literal["shrunk", "original"]
    run: CheckedRun
    checkers: Sequence[Checker]
    adapted: History | None = None
    is_redacted: bool = False
    seconds: float | None = None
    """The time left for the page, if that is limited."""

    @cached_property
    def trace(self) -> Trace:
        trace = self.run.trace or trace_of_history(self.run)
        return without_host_errors(trace, self.run.history.nemesis) if self.is_redacted else trace

    @cached_property
    def data(self) -> RunData:
        drawings = self.linearization.drawings if self.linearization else ()
        drawn = [box.bar.operation.index for drawing in drawings for box in drawing.layout.boxes]
        drawn += (row.index for explanation in self.explanations for row in explanation.rows)
        return run_data(self.run, self.trace, self.counterexample, drawn, is_redacted=self.is_redacted)

    @property
    def packed_data(self) -> str:
        return packed(self.data)

    @property
    def first_tab(self) -> str:
        if self.run.trace and self.trace.events:
            return "trace"
        return "counterexample" if self.explanations else "summary"

    @property
    def can_stop_at_crash(self) -> bool:
        """Whether `replay --stop-at crash` applies to the run."""
        return self.trace.can_stop and not self.is_redacted and has_replayable_signal(self.run.record)

    @property
    def details(self) -> list[str]:
        """The facts below the headline of a passing run."""
        record = self.run.record
        # Releases up to 0.8 stored no `summary`. `tested` counts the run's faults, failovers and writes.
        if record.grade != "valid" or not record.summary or record.tested is None:
            return []
        return [record.tested.summary, *record.notes, *(caveat.text for caveat in record.caveats)]

    @cached_property
    def conclusions(self) -> list[Field]:
        """The labelled fields below the headline."""
        record = self.run.record
        # The fact `demands` is the summary of the lab case that the run tests.
        fields = [Field("Lab case", value) for name, value in record.facts if name == "demands"]
        if sign := self.run.earlier_sign:  # An invariant that broke before the invalid response.
            events = (event.id for event in self.trace.events if event.kind == "violation" and event.time == sign.time)
            fields.append(Field("Broken invariant", sign.name, next(events, None)))
        fields += (Field(label, value, self.trace.stall_start) for label, value in stuck_operation(self.trace))
        fields += self.trace.conclusions.fields
        # `place` is the crash point or race location. The trace's conclusions may already have it.
        if record.place and all(field.value != record.place for field in fields):
            fields.append(Field(location_label(record.effects), record.place))
        if record.required_kinds_text:
            fields.append(Field("Required faults", record.required_kinds_text))
        if record.exclusion:
            fields.append(Field("Declaration", record.exclusion))
        return fields

    @cached_property
    def counterexample(self) -> Evidence | None:
        """The counterexample of the headline."""
        culprit = self.run.violation and self.run.violation.operation
        matching = (proof for verdict in self.run.verdicts for proof in verdict.evidence if proof.culprit == culprit)
        return next(matching, None)

    @cached_property
    def explanations(self) -> list[Explanation]:
        """The formatted counterexamples, starting with the one in the headline."""
        if not any(verdict.evidence for verdict in self.run.verdicts):
            return []
        explained: list[Explanation] = []
        for verdict in sorted(self.run.verdicts, key=lambda verdict: self.counterexample not in verdict.evidence):
            ordered = sorted(verdict.evidence, key=lambda proof: proof is not self.counterexample)
            truncated = replace(verdict, evidence=tuple(ordered[:MAX_COUNTEREXAMPLES]))
            explained += explanations(truncated, self.run.history, self.run.record.started_at)
        return explained

    @property
    def more_counterexamples(self) -> int:
        return sum(len(verdict.evidence) for verdict in self.run.verdicts) - len(self.explanations)

    @property
    def counterexample_timeline(self) -> Markup:
        """The counterexample, and the concurrent operations on its keys."""
        assert self.counterexample is not None
        operations = self.counterexample.operations
        first = min((op.invoked for op in operations), default=0)
        last = max((op.completed or op.invoked for op in operations), default=0)
        keys = {op.key for op in operations}
        history = self.run.history
        begun = (op for op in at_rows(history, rows_on(history, keys)) if op.invoked <= last)
        concurrent = [op for op in begun if (op.completed or op.invoked) >= first]
        return timeline(
            replace(self.axis, first=first, last=last),
            concurrent,
            self.run.clients,
            spans(history),
            self.run.servers,
            self.counterexample,
            cycle=bool(self.counterexample.cycle),
            has_result=self.run.has_result,
            warmed_at=self.run.record.warmed_at,
        )

    @cached_property
    def linearization(self) -> Linearization | None:
        return linearization_of(self.run, self.checkers, self.adapted, self.seconds)

    @cached_property
    def clock(self) -> TimeFormat:
        return format_of(self.run.history, self.run.record.started_at)

    @cached_property
    def axis(self) -> Axis:
        record, history = self.run.record, self.run.history
        end = max(record.ended_at, history.span[1]) if len(history) else record.ended_at
        return Axis(record.started_at, end, self.clock.origin, self.clock.labels)

    @cached_property
    def charts(self) -> Charts | None:
        history = self.run.history
        if not (len(history) and has_durations(history) and self.run.timings):
            return None
        nearest = indexes_of(history)[window_of(self.run, history.outline.invoked, MAX_EXACT_POINTS)]
        return charts(self.run, self.axis, exact={*nearest, *self.data.counterexample[-MAX_EXACT_POINTS:]})

    @property
    def counted_operations(self) -> int:
        return sum(map(len, self.run.timings)) if self.run.counted_from else len(self.run.history)

    @cached_property
    def latencies(self) -> Sequence[LatencyStats]:
        return counts(self.run.timings)

    @property
    def latency_columns(self) -> dict[str, str]:
        return filled_columns(self.latencies, median="Median", p95="p95", p99="p99", longest="Max")

    @cached_property
    def faults(self) -> list[FaultRow]:
        return fault_rows(self.run.record.effects, spans(self.run.history), self.clock)

    @cached_property
    def fault_events(self) -> dict[int, int]:
        """The id of the first event of each fault."""
        return {event.fault: event.id for event in reversed(self.trace.events) if event.fault is not None}

    @property
    def under_faults(self) -> Sequence[str]:
        return under_faults(self.run.record, self.run.history)

    @property
    def assertions(self) -> list[Assertion]:
        """The servers' assertions. Those that the run should have met, but did not, come first."""
        return sorted(self.run.record.assertions, key=lambda item: (item.met or not item.is_wanted, item.message))

    @property
    def warnings(self) -> tuple[str, ...]:
        return (*self.run.record.warnings, *self.run.history.warnings)
