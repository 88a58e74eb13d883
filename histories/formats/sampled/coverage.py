"""Checks that a field mapping which was inferred from a sample of a large file also holds for the whole file.

The sample has an example of every form of operation, which settles most of the mapping. But some conclusions depend on
particular values. For example, the unknown status `S1` may mean success if a read with that status returned a written
value, and the only such read may be outside the sample. Each `require_*` function detects one such risk, and raises
NeedsGeneralReaderError, so that the slower general reader reads all records instead.

`scan` (records) and `timeline` (operations) cover the whole file. `excerpt` and `cells` cover the sample, and `indices`
are the sampled operations' indices in the timeline.
"""

from array import array
from collections.abc import Iterator, Sequence
from itertools import compress
from typing import Final

from ...column_functions import distinct, filter_rows
from ...field_mapping import FieldMapping, Options, option_token
from ..field_names import candidate_meanings
from ..inference.hints import is_negative
from ..inference.outcome_evidence import OutcomeEvidence
from ..inference.spellings import lists_with_digit_strings
from ..mapping.cells import Cells
from ..mapping.layout import layout_of
from ..vocabulary import READ_OPS, WRITE_OPS, is_blank, known_meaning, words
from .excerpt import Excerpt
from .scan import CellType, Scan, is_special, require
from .timeline import Timeline

_VALUE_MEANINGS: Final = ("input", "value", "output", "expected", "new")
_SUPPORTED_MEANINGS: Final = {*_VALUE_MEANINGS} | words(
    "f type client id node key time index call return outcome error found swapped unknown source target amount fence "
    "version versionfound none duration rounded"
)


def require_supported(mapping: FieldMapping, excerpt: Excerpt) -> None:
    """Tags, conditions, retries and list elements such as `args.0` need the general reader."""
    for meaning, fields in mapping.fields.items():
        require(not fields or meaning in _SUPPORTED_MEANINGS, f"a field with the meaning {meaning}")
        require(excerpt.raw.keys() >= {*fields}, "a list of arguments")
    has_interval_fields = mapping.fields.get("duration") or mapping.fields.get("rounded")
    require(not (mapping.invocations and has_interval_fields), "events with durations or rounded times")
    require(mapping.fields.get("f"), "transactions without a name")
    names = {*excerpt.first_filled(mapping.fields["f"])}
    require(not any(" " in str(name) for name in names), "an operation name that may contain arguments")


def require_same_layout(mapping: FieldMapping, excerpt: Excerpt, timeline: Timeline, indices: Sequence[int]) -> None:
    """Both readers must pair and time the sampled operations alike."""
    layout = layout_of(mapping, excerpt)
    require(len(layout.invocation_rows) == len(indices), "other operations in the sample")
    require(layout.has_times or not (layout.faults or mapping.fields.get("time")), "faults without times")
    require(layout.order or timeline.unsorted_rows or not mapping.invocations, "another order in the sample")
    sampled = zip(indices, layout.invocation_rows, layout.completion_rows, layout.invoked, strict=True)
    for index, invocation_row, completion_row, invoked in sampled:
        rows = excerpt.rows[invocation_row], excerpt.rows[invocation_row if completion_row is None else completion_row]
        require(rows == (timeline.invocations[index], timeline.completions[index]), "other pairs in the sample")
        require(invoked == timeline.invoked[index] or not layout.has_times, "other times in the sample")


def require_one_spelling(mapping: FieldMapping, scan: Scan) -> None:
    """Require that no value in a CSV file has two spellings, such as `1.5` and `1.50`, which may be distinct strings.

    Special values such as 0 and null need no check here, because the sample has all their spellings.
    """
    require(not mapping.spellings, "several spellings of one value")
    if not scan.delimiter:
        return
    for meanings in (("key",), ("client",), _VALUE_MEANINGS):
        fields = [field for meaning in meanings for field in mapping.fields.get(meaning, ())]
        cells = sum((scan.cells[field] for field in fields if field in scan.cells), array("i"))
        irregular = array("i", distinct(filter_rows(cells, scan.types, {CellType.IRREGULAR})))
        texts = scan.unparsed_texts(irregular)
        require(all(text == text.strip() for text in texts), "white space that may belong to a value")
        require(not lists_with_digit_strings(texts), "numbers with and without quotes")
        if _numbers(scan, irregular):
            numbers = _numbers(scan, array("i", distinct(cells)))
            require(len({*numbers}) == len(numbers), "several spellings of one number")


def messages_that_matter(cells: Cells, indices: Sequence[int]) -> Iterator[tuple[str, list[int]]]:
    """Each unused field that may explain failures, with the sampled operations for which its text matters."""
    status_columns = [*cells.endings()]
    if not status_columns or not cells.fields("none"):  # Unused fields have the meaning `none`.
        return
    unsuccessful = []
    for meaning, column in status_columns:
        unsuccessful += [index for index, token in zip(indices, column, strict=True) if not _is_success(meaning, token)]
    for field in OutcomeEvidence(cells, ()).message_fields:
        yield field, [*indices] if "remark" in candidate_meanings(field) else unsuccessful


def require_decided_statuses(cells: Cells, options: Options) -> None:
    """Require that no operation outside the sample could change the inferred meaning of a status or an error."""
    status_columns = [*cells.endings()]
    if not status_columns:
        return

    # Reject `--answers [OPERATION:]TOKEN=MEANING` if it redefines a usual word for success.
    for (flag, key), user_meaning in options.items():
        is_success = flag == "answers" and known_meaning(key.rpartition(":")[2].strip('"')) == "ok"
        require(not is_success or user_meaning == "ok", "an option may be for a status or for a response")

    evidence = OutcomeEvidence(cells, ())
    responses = zip(cells.kinds, cells.outputs(), strict=True)
    reads_text = [kind in READ_OPS and type(output) is str and not is_blank(output) for kind, output in responses]
    writes = [kind in WRITE_OPS for kind in cells.kinds]
    remarks = [
        ("remark", cells.in_completions(field))
        for field in evidence.message_fields
        if "remark" in candidate_meanings(field)
    ]

    for meaning, column in (*status_columns, *remarks):
        # Two things suggest that a status means success: a read with it returned a written value (`evidence.proven`),
        # or a write with it was read (`evidence.visible`). If the sample has neither, the rest of the file might.
        proven_by_read = {*compress(column, evidence.proven)}
        undecided = {
            status for status in {*compress(column, reads_text)} - proven_by_read if known_meaning(status) != "ok"
        }
        if meaning == "outcome":
            only_on_unread_writes = {*compress(column, writes)} - {*compress(column, evidence.visible)} - proven_by_read
            undecided |= {
                status for status in only_on_unread_writes if not known_meaning(status) and not is_negative(status)
            }
        are_user_specified = all(("answers", option_token(status)) in options for status in undecided)
        require(are_user_specified, "a status that values may explain")
    require(any(evidence.proven) or not (any(reads_text) and evidence.message_fields), "a field may hold messages")


def _is_success(meaning: str, token: object) -> bool:
    return is_blank(token) if meaning == "error" else known_meaning(token) == "ok"


def _numbers(scan: Scan, cells: array[int]) -> list[float]:
    return [value for value in scan.values(cells) if type(value) in (int, float) and not is_special(value)]
