"""Evidence in plain words: one sentence that names what is wrong, then the operations that show it.

Every sentence is checked against the whole history before it is said; where the particular one does not hold, a
general one is used.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from splitbrain.checkers.linearizability.counterexample.other_keys import ANOTHER_KEY, write_to_another_key
from splitbrain.checkers.models.model import UNNAMED
from splitbrain.checkers.verdict import Evidence, Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.labels import Labels
from splitbrain.histories.operation import Operation
from splitbrain.histories.selection import concerning

from ..formatting.clients import client_names, renamed
from ..formatting.fault_spans import Span, active, in_words, series_in_words, spans
from ..formatting.implied_values import READS, WRITERS, given, refused
from ..formatting.implied_values import observed_value as shown_by
from ..formatting.text import error_of, format_key, format_response, format_value, keyed_request, request
from ..formatting.times import TimeFormat, format_of
from .context import AnomalyContext
from .cycles import cycle_svg
from .glossary import about
from .messages import headline
from .stuck_point import state_lines, stuck_headline

MOST_ROWS: Final = 40
"""How many operations of one piece of evidence are shown."""

WIDE: Final = 100
"""How many characters are shown of a transaction's steps."""

SMALL: Final = 2_000
"""In a history with fewer operations, all of them are used to find the names of clients."""

FEW: Final = 2
"""Up to how many faults of one family are named one by one."""

ALLOWED: Final = "its value is also allowed"
"""The remark on a write that is shown only for this reason."""

_NUMBERED: Final = re.compile(r'"(?:[^"\\]|\\.)*"|\boperations? ([0-9]{1,18}(?:, [0-9]{1,18})*)')
"""Matches quoted values too, so that nothing in them is taken for the number of an operation."""


@dataclass(frozen=True)
class OperationRow:
    """One operation of the evidence in words. `culprit` marks the one to look at first."""

    index: int
    client: str
    request: str
    answer: str
    time: str
    remark: str
    culprit: bool
    name: str = ""
    """What the sentences call it, if they give names."""


@dataclass(frozen=True)
class Explanation:
    """One piece of evidence in words: what is wrong, which operations show it, what the nemesis was doing.

    `about` says what the name of the anomaly means; "" where that is not known.

    `rows` are the operations of the evidence around the culprit; `omitted` earlier ones and `later` ones are not among
    them. `faults` is "" where nobody recorded the nemesis.
    `steps` are sentences that say why the first one holds, and `cycle` a picture of
    them, for transactions.
    """

    anomaly: str
    key: str
    headline: str
    rows: tuple[OperationRow, ...]
    omitted: int
    faults: str
    about: str = ""
    steps: tuple[str, ...] = ()
    cycle: str = ""
    later: int = 0
    title: str = ""
    """The headline without times, if it has any."""

    def lines(self) -> tuple[str, ...]:
        """The explanation as aligned plain text, the sentence first."""
        named = any(row.name for row in self.rows)
        cells = [
            (*((row.name,) if named else ()), row.client, row.request, row.answer, row.time, row.remark)
            for row in self.rows
        ]
        widths = [max(map(len, column)) for column in zip(*cells, strict=True)] if cells else []
        body = (
            ("> " if row.culprit else "  ") + "  ".join(c.ljust(w) for c, w in zip(cell, widths, strict=True)).rstrip()
            for row, cell in zip(self.rows, cells, strict=True)
        )
        before = [self.left_out] if self.omitted or self.later else []
        after = [self.faults] if self.faults else []
        return (self.headline, *self.steps, *before, *body, *after)

    @property
    def left_out(self) -> str:
        """The line that says how many operations are not shown."""
        counts = {"earlier": self.omitted, "later": self.later}
        some = " and ".join(f"{count:,} {word}" for word, count in counts.items() if count)
        is_one = self.omitted + self.later == 1
        return f"{some} {'operation is' if is_one else 'operations are'} not shown."


def explain(verdict: Verdict, history: History, origin: int | None = None) -> tuple[str, ...]:
    """The verdict's evidence as lines of plain text.

    Times are shown as the file of another recorder has them. Other times are shown in seconds since `origin`
    (nanoseconds), or since the first event where that is None.
    """
    return tuple(line for explanation in explanations(verdict, history, origin) for line in explanation.lines())


def explanations(verdict: Verdict, history: History, origin: int | None = None) -> tuple[Explanation, ...]:
    """One explanation for each piece of the verdict's evidence, in its order; times as in `explain`."""
    if not verdict.evidence:
        return ()
    clock = format_of(history, origin)
    faults = spans(history.nemesis) if history.nemesis else None
    has_tags = str(verdict.details.get("model")).partition(":")[0] == "objects"
    found = []
    for evidence in verdict.evidence:
        scope = evidence.operations if evidence.sentences else _scope(evidence, history)
        if evidence.sentences:
            words = _told(evidence, faults, clock)
        else:
            words = _explanation(evidence, history, scope, faults, clock, has_tags=has_tags)
        concerned = (*scope, *filter(None, [_elsewhere(evidence, history)]))
        names = client_names(history.operations if len(history) < SMALL else concerned, history.labels)
        found.append(_with_clients(words, names))
    return tuple(found)


def named_rows(verdict: Verdict, history: History, origin: int | None = None) -> tuple[str, ...]:
    """A line for each operation that an invalid verdict without evidence names by its number; times as in `explain`."""
    if verdict.validity is not Validity.INVALID or verdict.evidence:
        return ()
    numbers = {int(each) for found in _NUMBERED.findall(verdict.reason) for each in found.split(", ") if each}
    operations = [each for each in history if each.index in numbers][:MOST_ROWS] if numbers else []
    times = {time for each in operations for time in (each.invoked, each.completed) if time is not None}
    clock, names = format_of(history, origin).apart(times), client_names(operations, history.labels)
    rows = (
        OperationRow(
            index=each.index,
            name=f"operation {each.index}",
            client=names[each.process],
            request=keyed_request(each, 40),
            answer=format_response(each, 40),
            time=clock.between(each.invoked, each.completed),
            remark=error_of(each, 80),
            culprit=False,
        )
        for each in operations
    )
    return Explanation("", "", "", tuple(rows), 0, "").lines()[1:]


def around(operations: Sequence[Operation], culprit: int | None, most: int) -> slice:
    """The places of at most so many operations in a row: the last ones, unless these do not include the culprit."""
    place = next((place for place, each in enumerate(operations) if each.index == culprit), len(operations))
    begin = max(0, len(operations) - most)
    begin = begin if place >= begin else max(0, place - most * 3 // 4)
    return slice(begin, begin + most)


def _with_clients(words: Explanation, names: Mapping[int, str]) -> Explanation:
    return replace(
        words,
        headline=renamed(words.headline, names),
        title=renamed(words.title, names),
        steps=tuple(renamed(step, names) for step in words.steps),
        rows=tuple(replace(row, client=renamed(row.client, names)) for row in words.rows),
    )


def _scope(evidence: Evidence, history: History) -> Sequence[Operation]:
    """The operations on the key; on a register, which may have millions, those on the values in the evidence."""
    if history.columns.functions <= READS | WRITERS | {"cas"} and history.is_whole:
        values = {value for each in evidence.operations for value in (each.input, each.output)}
        values |= {text.strip('"') for text in evidence.answers}
        return concerning(history, evidence.key, values, [each.index for each in evidence.operations])
    return history.by_key().get(evidence.key) or history.operations


def _told(evidence: Evidence, faults: Sequence[Span] | None, clock: TimeFormat) -> Explanation:
    """The explanation of what the checker has put into words itself."""
    headline, *steps = evidence.sentences
    operations = evidence.operations
    times = {time for each in operations for time in (each.invoked, each.completed) if time is not None}
    fine, parts = clock.apart(times), {each.index: each for each in evidence.relaxed}

    def row(number: int, operation: Operation) -> OperationRow:
        found = _row(parts.get(operation.index, operation), replace(evidence, relaxed=()), fine, WIDE)
        remarks = (found.remark, "steps on other keys omitted" if operation.index in parts else "")
        time = "" if times == {clock.origin} else found.time  # the operations were built without times
        return replace(found, name=f"T{number}", time=time, remark="; ".join(filter(None, remarks)))

    return Explanation(
        anomaly=evidence.anomaly,
        key=format_key(evidence.key),
        headline=headline,
        rows=tuple(row(number, each) for number, each in enumerate(operations, 1)),
        omitted=0,
        faults=_faults_in_words(operations, faults, clock),
        about=about(evidence.anomaly),
        steps=tuple(steps),
        cycle=cycle_svg(evidence),
    )


def _explanation(
    evidence: Evidence,
    history: History,
    scope: Sequence[Operation],
    faults: Sequence[Span] | None,
    clock: TimeFormat,
    *,
    has_tags: bool,
) -> Explanation:
    # The evidence may hold widened copies; people are shown the operations as they were recorded.
    recorded = {operation.index: operation for operation in scope}
    operations = sorted((recorded.get(o.index, o) for o in evidence.operations), key=lambda o: o.call)
    culprit = next((operation for operation in operations if operation.index == evidence.culprit), None)
    shown, elsewhere = around(operations, evidence.culprit, MOST_ROWS), _elsewhere(evidence, history)
    refusals = _refusals(evidence, operations)
    remarks = dict.fromkeys(_allowed_writes(evidence, scope), ALLOWED)
    remarks |= {elsewhere: f"to another key, {format_key(elsewhere.key)}"} if elsewhere else {}
    remarks |= dict.fromkeys(refusals, "would explain the result if it took effect")
    listed = sorted({each.index: each for each in (*operations[shown], *remarks)}.values(), key=lambda o: o.call)
    # A sentence names completions only; the rows show invocations too, which may need more digits to tell apart.
    answered = {operation.completed for operation in operations if operation.completed is not None}
    sentence, fine = clock.apart(answered), clock.apart(answered | {each.invoked for each in operations})
    constraints = len(evidence.constraints) if evidence.is_proof else 1  # Only the culprit is certain then.
    case = AnomalyContext(
        evidence.anomaly, evidence.key, tuple(operations), culprit, constraints, scope, sentence, evidence.answers
    )
    case = replace(case, has_tags=has_tags, refusals=refusals, elsewhere=elsewhere)
    words = Explanation(
        anomaly=evidence.anomaly,
        key=format_key(evidence.key),
        headline=headline(case),
        title=headline(replace(case, clock=TimeFormat(labels=Labels(times="none")))),
        rows=tuple(_row(each, evidence, fine, remark=remarks.get(each, "")) for each in listed),
        omitted=shown.start,
        later=max(0, len(operations) - shown.stop),
        faults=_faults_in_words(operations, faults, clock),
        about=about(evidence.anomaly),
    )
    if evidence.stuck is None or culprit is None:
        return words
    if evidence.anomaly == UNNAMED or not evidence.is_proof:
        when = sentence.when(culprit.completed)
        title = stuck_headline(evidence, evidence.stuck, culprit, "")
        words = replace(words, headline=stuck_headline(evidence, evidence.stuck, culprit, when), title=title)
    as_recorded = replace(evidence, optional=frozenset(), relaxed=())
    near = (recorded.get(each.index, each) for each in evidence.stuck.operations)
    rows = tuple(replace(_row(each, as_recorded, fine), name=f"operation {each.index}") for each in near)
    return replace(words, rows=rows, steps=tuple(state_lines(evidence.stuck, culprit)), omitted=0, later=0)


def _elsewhere(evidence: Evidence, history: History) -> Operation | None:
    return write_to_another_key(history, evidence) if evidence.anomaly == ANOTHER_KEY else None


def _refusals(evidence: Evidence, operations: Sequence[Operation]) -> tuple[Operation, ...]:
    """The refused writes that the checker has added to evidence without a pattern, because they would explain it."""
    if UNNAMED not in (evidence.anomaly, evidence.formerly) and evidence.formerly != "refused, yet visible":
        return ()
    return tuple(each for each in operations if each.index in evidence.context and each.outcome == "fail")


def _allowed_writes(evidence: Evidence, scope: Sequence[Operation]) -> Iterator[Operation]:
    """For each value that a read had to return and that the evidence does not show, the last write of it."""
    culprit = next((each for each in evidence.operations if each.index == evidence.culprit), None)
    if culprit is None or culprit.f not in READS:
        return
    values = (value for each in evidence.operations for value in (given(each), shown_by(each)) if value)
    unseen = set(evidence.answers) - {format_value(each.value) for each in values}
    writes = (each for each in scope if not refused(each) and not culprit.precedes(each))
    yield from {
        text: each for each in writes if (it := given(each)) and (text := format_value(it.value)) in unseen
    }.values()


def _row(
    operation: Operation, evidence: Evidence, clock: TimeFormat, width: int = 40, remark: str = ""
) -> OperationRow:
    remarks = []
    if remark:
        remarks.append(remark)
    elif operation.index in evidence.context:
        remarks.append("shown as context")
    elif operation.outcome == "info":
        remarks.append("may take effect at any later time, or never")
    elif operation.index in evidence.optional:
        remarks.append("its result does not matter")
    elif operation.index in {each.index for each in evidence.relaxed}:
        only = ", ".join(format_value(element, 20) for element in evidence.elements or ())
        remarks.append(f"only {only} matters here" if only else "only the state after it matters here")
    if operation.error:
        remarks.append(error_of(operation, 80))
    return OperationRow(
        index=operation.index,
        client=f"process {operation.process}",
        request=request(operation, width),
        answer=format_response(
            operation, width, has_result=operation.index == evidence.culprit and bool(evidence.answers)
        ),
        time=clock.between(operation.invoked, operation.completed),
        remark="; ".join(remarks),
        culprit=operation.index == evidence.culprit,
    )


def _faults_in_words(operations: Sequence[Operation], faults: Sequence[Span] | None, clock: TimeFormat) -> str:
    if not operations or faults is None:
        return ""
    first = min(operation.invoked for operation in operations)
    last = max(max(operation.invoked, operation.completed or 0) for operation in operations)
    during = active(faults, first, last)
    if not during:
        clock = clock.apart({first, last})
        return f"No fault was active between {clock.at(first)} and {clock.at(last)}."
    families = Counter(fault.family for fault in during)
    told = [in_words(fault, clock) for fault in during if families[fault.family] <= FEW]
    many = ([each for each in during if each.family == family] for family, times in families.items() if times > FEW)
    told += [series_in_words(series, clock) for series in many]
    return f"Active faults: {'; '.join(told)}."
