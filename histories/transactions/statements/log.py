"""Reads the records of a statement log, and flattens their fields."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import chain, islice
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import HistoryError
from splitbrain.support.time_limit import with_deadline_checks

from ...formats.detect import is_edn
from ...formats.error_texts import text_of_error
from ...formats.field_names import ARGUMENT_LISTS, STATEMENT_NAMES, candidate_meanings, stem
from ...formats.parsers import edn
from ...formats.parsers.forms import value_of
from ...formats.parsers.lines import Record, Source
from ...formats.parsers.records import HEAD_BYTES, HEAD_RECORD_COUNT, Records, fields_of, head_records
from ...formats.parsers.variants import without_variants
from ...formats.rows.table import Table
from ...value import SCALARS
from . import sql
from .statement import STEPS


class Log(Struct, frozen=True, dict=True):
    """A file's records, the line on which each starts, and the names of all fields."""

    path: str
    records: Sequence[Record]
    lines: Sequence[int]
    names: Sequence[str]
    warnings: Sequence[str] = ()
    truncated_line: int | None = None
    spellings: Mapping[int, dict[str, str]] = {}
    """The original texts of cells, as in `Source.spellings`."""

    def with_cells(self, texts: Mapping[str, Mapping[int, str]]) -> Log:
        """Return a copy with these texts, which are given by field and row."""
        records = [*self.records]
        for field, column in texts.items():
            for row, text in column.items():
                records[row] = records[row] | {field: text}
        return replace(self, records=records)

    def values(self, field: str) -> list[Any]:
        """The values in a field, without null."""
        return [value for record in self.records if (value := record.get(field)) is not None]

    @cached_property
    def table(self) -> Table:
        """The records as a `Table`. Result rows and parameters are omitted, because they are slow to convert."""
        table = Table(Source(self.path, b""), ())
        table.lines = [*self.lines]
        table.source.spellings.update(self.spellings)
        for name in self.names:
            column = [record.get(name) for record in self.records]
            types = {*map(type, column)} - {type(None)}
            table.raw[name] = column if types <= SCALARS else [None] * len(column)
            table.types[name] = types if types <= SCALARS else set()
        return table


def first_records(data: bytes) -> Log:
    """Read the first records of a log. The result is empty if the data cannot be parsed."""
    text = data[:HEAD_BYTES].decode(errors="ignore").encode()
    records: list[Record] = []
    with suppress(HistoryError, RecursionError):
        records.extend(islice(_as_written(Records("", text)), HEAD_RECORD_COUNT))
    if not is_edn(data) and not _has_sql(records):
        records = head_records(data)  # This also unwraps nested records and enum variants.
    with suppress(HistoryError, RecursionError):
        return _log("", records, range(len(records)), ())
    return Log("", (), (), ())


def read_log(path: str, data: bytes, first: Log) -> Log:
    """Read the whole log, given its `first` records. Raises HistoryError."""
    source = Records(path, data)
    is_plain = is_edn(data) or _has_sql(first.records)  # the general reader would take `id = 1` for a field
    records = []
    lines = []
    for record in with_deadline_checks(_as_written(source) if is_plain else source):
        records.append(record)
        lines.append(source.number)
    log = replace(_log(path, records, lines, source.warnings), spellings=source.spellings)
    return replace(log, truncated_line=source.truncation_error.line) if source.truncation_error else log


def _log(path: str, records: Sequence[Record], lines: Sequence[int], warnings: Sequence[str]) -> Log:
    flat = [_flat(record) if dict in map(type, record.values()) else record for record in records]
    names = [name for name in dict.fromkeys(chain.from_iterable(flat)) if isinstance(name, str)]
    return Log(path, flat, lines, names, warnings)


def _has_sql(records: Iterable[Record]) -> bool:
    texts = (value for record in records for _, value in fields_of(record) if isinstance(value, str))
    return any(sql.kind_of(text) in STEPS for text in texts)


def _as_written(source: Records) -> Iterator[Record]:
    return _maps_of_edn(source) if is_edn(source.data) else source.as_written()


def _maps_of_edn(source: Records) -> Iterator[Record]:
    """Yield the maps of an EDN file, using their ordinal numbers as line numbers."""
    forms = edn.read(source.path, 1, source.text())
    maps = (item for form in forms for item in (form if isinstance(form, list | tuple) else (form,)))
    for source.number, form in enumerate(maps, 1):
        if not isinstance(form, dict):
            raise source.error_here("a statement must be a map with fields")
        yield {str(name): value for name, value in _as_json(form).items()}


def _as_json(form: Any) -> Any:
    if isinstance(form, dict):
        return {value_of(name): _as_json(value) for name, value in form.items()}
    return [*map(_as_json, form)] if isinstance(form, list | tuple) else value_of(form)


def _flat(record: Record) -> Record:
    """Flatten nested fields to names such as `result.rowCount`. Rows and parameters stay whole."""
    record = _with_error_texts(record)
    inner = {name: value for name, value in record.items() if type(value) is dict and not _is_data(str(name), value)}
    others = {name: value for name, value in record.items() if name not in inner}
    return others | dict(fields_of(without_variants(inner)))


def _with_error_texts(record: Record) -> Record:
    """Convert error objects to strings. An object with only empty values is not an error."""

    def converted(name: str, value: Record) -> Any:
        if "error" in candidate_meanings(name):
            return text_of_error(value) if any(value.values()) else None
        return value if _is_data(name, value) else _with_error_texts(value)

    return {name: converted(str(name), value) if type(value) is dict else value for name, value in record.items()}


def _is_data(name: str, value: Record) -> bool:
    """Whether the object is a row or parameters, as `{"id": 1}` is, rather than a wrapper such as `{"rows": []}`."""
    is_named = stem(name) in ARGUMENT_LISTS | STATEMENT_NAMES["rows"] | STATEMENT_NAMES["input"]
    is_result = not candidate_meanings(name).keys().isdisjoint(("value", "output"))
    has_fields = any(
        stem(str(field)) in STATEMENT_NAMES["rows"] or "error" in candidate_meanings(str(field)) for field in value
    )
    return (is_named or is_result) and not has_fields
