"""Formats the result of `splitbrain check` for one history, as text, JSON or HTML.

A `CheckResult` has one verdict per checker. Its `choice` holds the checkers and the history as adapted to them. Its
`stage` is the progress of the check: first the verdict, then the counterexample, then the weaker guarantees (`graded`).
"""

import os
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, cast

import msgspec

from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import RunDirectoryError
from splitbrain.histories.field_mapping import FieldMapping, command_line
from splitbrain.histories.selection import one_per_client
from splitbrain.reports.formatting.clients import client_names, names_in_file, with_client_names
from splitbrain.reports.formatting.labels import verdict_label, verdict_name
from splitbrain.reports.formatting.text import pluralize, printable
from splitbrain.reports.terminal.line import TONES, Line
from splitbrain.support import output_file
from splitbrain.support.garbage_collection import without_collector
from splitbrain.support.shell import join, quote
lazy from splitbrain.checkers.consistency.grading import as_data
lazy from splitbrain.reports.counterexample.explain import explain, explanations, named_rows
lazy from splitbrain.reports.html.run_page import render_check, render_summary

from ..checking.files.check_history import CheckResult
from ..checking.files.checker_choice import assumptions_of
from ..checking.grades import format_guarantees
from .verbosity import verbosity

_VALUES: Final = ("key", "keys", "value")
"""The JSON fields that contain history data, in which client names must not be replaced."""

MAX_LISTED_OPERATIONS: Final = 10_000
"""The JSON result of a longer history omits the linearization."""


def headline(checked: CheckResult) -> Line:
    """Return the verdict line."""
    # A model of None marks a placeholder verdict that no checker produced. Checkers without a model omit the key.
    verdicts = [verdict for verdict in checked.verdicts if verdict.details.get("model", "") is not None]
    checked_by = ""
    if verdicts:
        checkers = dict.fromkeys(map(checker_description, verdicts))
        checked_by = "; ".join((*checkers, *assumptions_of(checked.choice.checkers)))
    sentence = _with_client_names(checked, checked.sentence)
    if checked.grade == "valid":
        sentence += _unknown_outcomes(checked)
    text = f"{verdict_label(checked.grade):7}  {checked.path}  {sentence}{f' ({checked_by})' if checked_by else ''}"
    return Line(text, TONES.get(checked.grade, "unsure"), verdict=True)


def _unknown_outcomes(checked: CheckResult) -> str:
    """Count the operations that may or may not have happened, since a pass says little about them."""
    count = sum(count for (_, outcome), count in checked.history.counts.items() if outcome == "info")
    return f"; {pluralize(count, 'unknown outcome')}" if count else ""


def details(checked: CheckResult, first: CheckResult) -> Sequence[Line]:
    """Return the counterexample, weaker guarantees, notes and warnings. The headline of `first` is already printed."""
    violations = _violation_texts(checked)
    if verbosity() != "verbose" and len(violations) > 1:
        texts = [*violations[0], f"… and {pluralize(len(violations) - 1, 'more violation')}: run with -v"]
    else:
        texts = [text for violation in violations for text in violation]
    # Print only the part that later stages added to the headline.
    if not texts and checked.sentence != first.sentence:
        texts = [_with_client_names(checked, checked.sentence.removeprefix(first.sentence).lstrip(";: "))]

    texts += _named_rows(checked)
    if checked.stage.interrupted:
        texts.append("interrupted; the verdict holds")
    if checked.alternative_model is not None:
        texts.append(hint(checked.alternative_model))

    lines = [Line(f"  {text}") for text in (*texts, *_weaker_guarantees(checked))]
    # Lints are signs that the history was recorded incorrectly.
    remarks = [f"{'warning' if text in checked.lints else 'note'}: {text}" for text in checked.warnings]
    return [
        *lines,
        *field_mapping_lines(checked),
        *(Line(f"  {text}", "unsure") for text in _with_client_names(checked, remarks)),
    ]


def _violation_texts(checked: CheckResult) -> list[list[str]]:
    """Return the lines of each counterexample."""
    violations = []
    for verdict in checked.verdicts:
        if not verdict.evidence:
            continue
        for explanation in explanations(verdict, checked.history, checked.started_at):
            sentence, *rest = explanation.lines()
            violations.append([f"{anomaly_name(explanation.anomaly)}: {sentence}", *rest])
    return violations


def choices(checked: CheckResult, command: Sequence[str]) -> Sequence[Line]:
    """List each interpretation of an ambiguous input, with its verdict and the command that selects it."""
    if not checked.alternatives:
        return []
    # An alternative has a `next_question` if another ambiguity remains, and `advice` if no option selects it.
    width = max(len(each.label) for each in checked.alternatives)
    return [
        Line(
            f"  {each.label:{width}} → {'ambiguous' if each.next_question else verdict_name(each.grade):9} "
            + (each.advice or f"{join(command)} {each.options}"),
            "command",
        )
        for each in checked.alternatives
    ]


def field_mapping_lines(checked: CheckResult, *, briefly: bool = False) -> Sequence[Line]:
    """Describe the field mapping of a third-party file. With `briefly`, omit it if nothing was inferred."""
    mapping = checked.field_mapping
    # "records" is a custom format, whose fields have no fixed meanings.
    if mapping is None or (briefly and mapping.format != "records" and not mapping.answers and not mapping.questions):
        return []
    counts = {"record": mapping.records, "operation": len(checked.history)}
    text = ", ".join(f"{count:,} {noun}{'' if count == 1 else 's'}" for noun, count in counts.items())
    lines = [Line(f"  Read as {mapping}: {text}", "command")]
    # The file has several interpretations, but all give this verdict.
    if checked.agreement:
        lines.append(Line(f"  note: {checked.agreement}"))
    return lines


def _as_data(mapping: FieldMapping) -> Mapping[str, object]:
    questions = [
        {"subject": each.subject, "choices": {label: command_line(options) for label, options in each.choices.items()}}
        for each in mapping.questions
    ]
    return msgspec.structs.asdict(mapping) | {"options": str(mapping), "questions": questions}


def _named_rows(checked: CheckResult) -> list[str]:
    """Format the operations cited by invalid verdicts that have no counterexample."""
    bare = [each for each in checked.verdicts if each.validity is Validity.INVALID and not each.evidence]
    if not bare:
        return []
    return [row for verdict in bare for row in named_rows(verdict, checked.choice.history, checked.started_at)]


def _weaker_guarantees(checked: CheckResult) -> Sequence[str]:
    """Describe the weaker guarantees that the history meets, naming clients as the counterexample does."""
    lines = format_guarantees(checked.stage.graded)
    if not any("process " in line for line in lines):
        return lines
    names = client_names(one_per_client(checked.history), checked.history.labels)
    return [with_client_names(line, names) for line in lines]


def _with_client_names[Content](checked: CheckResult, content: Content) -> Content:
    """Substitute the file's own client names in a message, or in nested data that contains messages."""
    names = names_in_file(checked.history.labels)

    def named(part: Any) -> Any:
        if isinstance(part, Mapping):
            return {key: each if key in _VALUES else named(each) for key, each in part.items()}
        if isinstance(part, list | tuple):
            return [*map(named, part)]
        return with_client_names(part, names) if type(part) is str else part

    return cast("Content", named(content)) if names else content


def hint(model: str) -> str:
    """Tell the user that the history would be valid by this other model."""
    return f"it is valid with --model {quote(model)}; the history does not show which model applies"


def _linearization(verdict: Verdict) -> list[dict[str, object]] | None:
    return [{"key": key, "order": [*order]} for key, order in verdict.linearization.items()] or None


def to_json(checked: CheckResult) -> str:
    """Encode the result as a single-line JSON object."""
    verdicts = checked.verdicts
    first = next((verdict for verdict in verdicts if verdict.validity is not Validity.VALID), verdicts[0])
    explained = [line for each in verdicts for line in explain(each, checked.history, checked.started_at)]
    return msgspec.json.encode(
        {
            "history": printable(checked.path),
            "grade": checked.grade,
            "verdict": checked.grade,
            "reason": _with_client_names(checked, checked.sentence),
            "model": model_of(first),
            "engines": engines(first),
            "operations": len(checked.history),
            "judged": checked.operations_checked,
            "evidence": [each for verdict in verdicts for each in verdict.evidence],
            "explanation": [*explained, *_named_rows(checked)],
            "linearization": _linearization(first) if len(checked.history) <= MAX_LISTED_OPERATIONS else None,
            "valid_instead": checked.alternative_model,
            "beyond": None
            if checked.stage.graded is None
            else _with_client_names(checked, as_data(checked.stage.graded)),
            "reading": checked.field_mapping and _as_data(checked.field_mapping),
            "depends_on": checked.alternatives,
            "warnings": _with_client_names(checked, checked.warnings),
            "clients": {str(process): client for process, client in checked.history.labels.clients},
            "details": _with_client_names(checked, first.details),
            "checkers": [
                {
                    "name": verdict.checker,
                    "verdict": verdict.validity,
                    "reason": _with_client_names(checked, verdict.reason),
                    "judged": verdict.judged or 0,
                }
                for verdict in verdicts
            ],
        },
        order="deterministic",
    ).decode()


@without_collector()
def report_page(checked: CheckResult) -> str:
    """Render the HTML report. If the time has run out, it has only the text of the terminal."""
    label = os.path.basename(os.path.normpath(checked.path))
    if checked.is_cut_short:
        lines = [line.text for line in (headline(checked), *details(checked, checked))]
        return render_summary(label, checked.grade, lines)
    facts = [("checked by", "; ".join(dict.fromkeys(map(checker_description, checked.verdicts))))]
    if len(checked.verdicts) == 1 and "model" in checked.verdicts[0].details:
        facts = [("model", model_of(checked.verdicts[0])), ("decided by", engines_of(checked.verdicts[0]))]
    if checked.field_mapping is not None:
        facts.append(("read as", str(checked.field_mapping)))

    return render_check(
        label,
        checked.history,
        checked.verdicts,
        checked.grade_and_reason,
        facts,
        _weaker_guarantees(checked),
        (
            *([] if checked.alternative_model is None else [hint(checked.alternative_model)]),
            *checked.notes,
            *checked.lints,
        ),
        checked.started_at,
        checked.record if checked.choice.is_from_workload or checked.choice.is_inferred else None,
        checked.choice.checkers,
        checked.choice.history,
        checked.budget.seconds,
    )


def write_report(page: str, report: str) -> None:
    """Write the page to the file `report`. Raises RunDirectoryError on failure."""
    try:
        output_file.write(report, [page.encode("utf-8", "backslashreplace")])
    except OSError as error:
        raise RunDirectoryError(f"{report}: cannot be written: {error.strerror}") from None


def checker_description(verdict: Verdict) -> str:
    """The model or the checker that decided, and with `-v` the engines."""
    if "model" not in verdict.details:
        return f"checker {verdict.checker}"
    return f"model {model_of(verdict)}" + (f"; {engines_of(verdict)}" if verbosity() == "verbose" else "")


def model_of(verdict: Verdict) -> str:
    """Return the model's name, or the checker's name if there is no model."""
    return str(verdict.details.get("model", verdict.checker))


def engines(verdict: Verdict) -> Mapping[str, Mapping[str, object]]:
    """Return the details of each engine that was used, by name."""
    return cast("Mapping[str, Mapping[str, object]]", verdict.details.get("engines", {}))


def engines_of(verdict: Verdict) -> str:
    """Describe the engines that were used, and whether they ran as native code."""
    native = [name for name, engine in engines(verdict).items() if engine["native"]]
    names = engines(verdict).keys()
    if not names:
        return "nothing to decide"
    native_note = "not native"
    if native:
        native_note = "native" if len(native) == len(names) else f"{_listed(native)} native"
    return f"engine{'s' if len(names) > 1 else ''} {_listed(names)}, {native_note}"


def _listed(names: Iterable[str]) -> str:
    *most, last = names
    return f"{', '.join(most)} and {last}" if most else last
