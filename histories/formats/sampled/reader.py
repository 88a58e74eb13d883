"""Reads a file using a sample. The result equals the general reader's, including its ambiguities.

The *layout* says which fields hold operation names, event types and times. It is guessed from the first records,
because the native `Scan` needs it, and then inferred again from the sample: a `Selection` of operations, parsed into an
`Excerpt`. Each `require` leaves the file to the general reader if the sample may be misleading.
"""

import re
from contextlib import suppress
from typing import Final

from splitbrain.support.time_limit import check_deadline

from ...field_mapping import OWN_MODEL, FieldMapping, Options
from ...history import History
from ..detect import is_edn, maps_fields
from ..etcd import is_request
from ..extra_fields import are_ignored
from ..inference.builder import MappingBuilder
from ..inference.fields import infer_fields
from ..inference.infer import infer_responses
from ..inference.layout import infer_layout
from ..inference.outcomes import infer_outcomes
from ..inference.spellings import fields_with_blank_errors, infer_spellings
from ..jepsen.history import unused_fields
from ..known_formats import read_natively
from ..mapping.apply import apply
from ..mapping.cells import Cells
from ..parsers import logs
from ..parsers.records import HEAD_BYTES
from ..parsers.tables import header_of, separator_of
from ..rows.plain import NOT_PLAIN
from ..vocabulary import NEMESIS, UNITS
from . import coverage
from .assembly import assembled
from .excerpt import Excerpt
from .rounding import with_inferred_rounding
from .scan import NeedsGeneralReaderError, Scan, require
from .selection import Selection
from .timeline import Timeline, timeline_of

HEAD_RECORDS: Final = 200
"""The number of records from which the timestamp fields are guessed, before the whole file is scanned."""


def try_read(path: str, data: bytes, format: str, options: Options) -> History | None:
    """Return the history, or None if the file needs the general reader, which also reports all errors."""
    with suppress(NeedsGeneralReaderError, *NOT_PLAIN):
        return read(path, data, format, options)
    return None


def read(path: str, data: bytes, format: str, options: Options) -> History:
    """Return the history. Raises NeedsGeneralReaderError, or one of `NOT_PLAIN`.

    If the extra fields of a Jepsen file do not matter, the result is that of `read_natively`.
    """
    is_jepsen = format == "jepsen"
    may_be_fixed = is_jepsen and not maps_fields(options)
    require(is_jepsen == is_edn(data), "another syntax than that of the format")
    require(not (may_be_fixed and OWN_MODEL in options), "EDN for a custom model")
    delimiter = "" if is_jepsen else _delimiter_of(data)
    guess = _guess_layout(path, format, Scan(data, delimiter, {}, HEAD_RECORDS), options)
    scan = Scan(data, delimiter, _timestamp_units(guess))
    timeline = timeline_of(scan, guess, format)
    selection = Selection(scan, timeline, guess)
    excerpt = Excerpt(path, format, scan, selection.rows(), timeline)

    if may_be_fixed and _ignores_extra_fields(excerpt, options):
        del scan, timeline, selection, excerpt  # Free this memory first.
        if history := read_natively(data, format, ignore_extra_fields=True):
            return history
        raise NeedsGeneralReaderError("unusual events or values")

    builder, history = _as_recorded(guess, excerpt, timeline, selection, options)
    del scan, timeline, selection, excerpt
    check_deadline(len(history))
    builder.is_jepsen = is_jepsen and builder.invocations == ("invoke",)
    infer_responses(builder, history)
    return apply(builder.build(), history)


def _ignores_extra_fields(excerpt: Excerpt, options: Options) -> bool:
    unused = unused_fields(record for record in excerpt.records if record.get("process") != NEMESIS)
    return are_ignored(unused, excerpt, options)


def _as_recorded(
    guess: FieldMapping, excerpt: Excerpt, timeline: Timeline, selection: Selection, options: Options
) -> tuple[MappingBuilder, History]:
    """Follow the steps of `infer` up to the responses, which are then inferred from all operations."""
    scan = excerpt.scan
    builder = MappingBuilder(options, FieldMapping(records=len(scan)))
    infer_layout(builder, excerpt)
    layout = builder.build()
    require((layout.fields, layout.invocations) == (guess.fields, guess.invocations), "the layout changes")
    require(layout.units == guess.units, "the time unit changes")
    indices = sorted(selection.indices)
    coverage.require_same_layout(layout, excerpt, timeline, indices)

    infer_fields(builder, excerpt)
    coverage.require_supported(builder.build(), excerpt)
    infer_spellings(builder, excerpt)
    coverage.require_one_spelling(builder.build(), scan)
    timeline = with_inferred_rounding(builder, excerpt, timeline)

    # Now that the status fields are known, extend the sample with every status, and with every relevant message.
    selection.distinguish(builder.fields_for("outcome", "error"))
    excerpt = excerpt.with_rows(selection.rows())
    for field, examples in coverage.messages_that_matter(Cells(builder.build(), excerpt), sorted(selection.indices)):
        selection.add_values(field, examples)
    excerpt = excerpt.with_rows(selection.rows())
    coverage.require_decided_statuses(Cells(builder.build(), excerpt), options)
    require(not fields_with_blank_errors(builder, excerpt), "an empty cell that may be an error")
    infer_outcomes(builder, excerpt)
    return builder, assembled(builder.build(), excerpt, timeline, selection)


def _delimiter_of(data: bytes) -> str:
    """The delimiter of a table, or "" for JSON."""
    beginning = data[:HEAD_BYTES].decode(errors="ignore")
    if beginning.lstrip().startswith(("{", "[")):
        return ""
    delimiter, header_line = header_of(beginning) or ("", 0)
    is_csv = delimiter in (",", ";", "\t") and header_line == 0 and not logs.notation_of(beginning)
    require(is_csv, "neither JSON nor CSV")
    separator = separator_of(beginning.partition("\n")[0], delimiter)
    require(not (separator and _has_outer_spaces(data, separator.encode())), "spaces that may belong to a value")
    return delimiter


def _has_outer_spaces(data: bytes, separator: bytes) -> bool:
    """Whether an unquoted cell of a table has spaces that the scan would remove."""
    if b" " not in data:
        return False
    unquoted = b'"'.join(data.split(b'"')[::2])
    return re.search(rb" (?:[%s\r\n]|\Z|(?<=\n )|(?<=%s ))" % (separator[:1], separator), unquoted) is not None


def _guess_layout(path: str, format: str, head: Scan, options: Options) -> FieldMapping:
    excerpt = Excerpt(path, format, head, range(len(head)), None)
    builder = MappingBuilder(options, FieldMapping())
    require(not is_request(excerpt.records[0]), "an etcd report")
    infer_layout(builder, excerpt)
    coverage.require_supported(builder.build(), excerpt)
    return builder.build()


def _timestamp_units(mapping: FieldMapping) -> dict[str, int]:
    """The nanoseconds per unit of each timestamp field. An index or a duration is scanned like a timestamp."""
    # An event has one time, and a record of a whole operation has two.
    meanings = ("time", "index") if mapping.invocations else ("call", "return", "duration")
    return {
        field: UNITS[mapping.units.get(meaning, "ns")]
        for meaning in meanings
        for field in mapping.fields.get(meaning, ())
    }
