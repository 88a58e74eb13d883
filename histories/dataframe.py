"""Converts histories to and from pandas data frames."""

from collections.abc import Mapping
from math import inf
from typing import Any, Final

lazy import pandas as pd

from splitbrain.errors import HistoryError, UsageError

from .field_mapping import FieldMapping, Options, RawOption, parse
from .formats.field_names import EXPORTED_COLUMNS, UNRESOLVED
from .history import History
from .operation import Operation
from .value import to_value
lazy from .dictionaries import as_json
lazy from .formats.detect import has_operations
lazy from .formats.inference.exported_table import ORDER_OF_TIES, orders_ties
lazy from .store import load_records
lazy from .transactions.step_objects import with_steps


def to_pandas(history: History) -> pd.DataFrame:
    """One row per operation, in the order of the invocations.

    Columns: `index`, `process`, `f`, `key`, `input`, `output`, `outcome`, `call` and `return` (positions in the order
    of events), `invoked` and `completed` (nanoseconds), `node`, `error`. Missing numbers and strings are `pd.NA`;
    `key`, `input` and `output` hold the values themselves, so None there is null. `attrs["coarse"]` is
    `History.coarse`. If the history's file is inconclusive because it is ambiguous or truncated, the column
    `unresolved` has the reason. Imports pandas.
    """
    operations = history.operations
    columns = {
        "index": pd.Series([op.index for op in operations], dtype="int64"),
        "process": pd.Series([op.process for op in operations], dtype="int64"),
        "f": pd.Series([op.f for op in operations], dtype="string").astype("category"),
        "key": pd.Series([op.key for op in operations], dtype="object"),
        "input": pd.Series([op.input for op in operations], dtype="object"),
        "output": pd.Series([op.output for op in operations], dtype="object"),
        "outcome": pd.Series(pd.Categorical([op.outcome for op in operations], categories=["ok", "fail", "info"])),
        "call": pd.Series([op.call for op in operations], dtype="int64"),
        "return": pd.Series([op.return_ for op in operations], dtype="Int64"),
        "invoked": pd.Series([op.invoked for op in operations], dtype="int64"),
        "completed": pd.Series([op.completed for op in operations], dtype="Int64"),
        "node": pd.Series([op.node for op in operations], dtype="string"),
        "error": pd.Series([op.error for op in operations], dtype="string"),
    }
    frame = pd.DataFrame(columns)
    if unresolved := history.for_export().source.unresolved:
        frame[UNRESOLVED] = pd.Series(unresolved, frame.index, dtype="category")
    frame.attrs["coarse"] = history.coarse
    return frame


MAX_EXACT_INTEGER: Final = 2**53
"""Floats represent all integers up to this value exactly."""


def from_pandas(frame: pd.DataFrame, fields: RawOption = "", answers: RawOption = "") -> History:
    """Build a history from the output of `to_pandas`, or from any frame with one row per operation or event.

    Columns are inferred like the fields of a file, and `fields` works like `--fields`. Raises `HistoryError` as `load`
    does, and UsageError if `frame` is not a data frame.
    """
    if not hasattr(frame, "itertuples"):
        raise UsageError(f"from_pandas() takes a data frame, not a {type(frame).__name__}")
    return from_pandas_with(frame, parse(fields, answers))


def from_pandas_with(frame: pd.DataFrame, options: Options) -> History:
    """The same as `from_pandas`, with parsed options."""
    duplicates = frame.columns[frame.columns.duplicated()]
    if len(duplicates):
        raise HistoryError(f"the data frame has several columns called {duplicates[0]}: rename or drop all but one")
    if frame.empty and len(frame.columns):  # for example, after a filter that matched nothing
        return History()
    if any(name is not None for name in frame.index.names):
        frame = frame.reset_index()  # The index may hold keys or clients, for example after a groupby.
    if {*frame.columns} >= EXPORTED_COLUMNS and options.get(("fields", "call"), "call") == "call":
        return _from_exported(frame.astype(object).where(frame.notna(), None), frame.attrs.get("coarse"), options)
    return _inferred(frame, options)


def _from_exported(frame: pd.DataFrame, coarse: bool | None, options: Options) -> History:
    """Invert `to_pandas`. `coarse` is None if the frame has lost its `attrs`, as it does in a CSV file."""
    history = History([_operation(row) for row in frame.to_dict("records")], coarse=bool(coarse))
    if UNRESOLVED in frame and (reasons := [*filter(None, frame[UNRESOLVED])]):
        return history.with_source(unresolved=str(reasons[0]))
    is_order_known = coarse is not None or ("fields", "call") in options
    if is_order_known or "completed" not in frame or not orders_ties(frame.to_dict("list")):
        return history
    ambiguous = history.with_reading(FieldMapping(questions=(ORDER_OF_TIES,), records=len(frame)))
    return ambiguous.with_reader(lambda choices: _inferred(frame, {**options, **choices}))


def _inferred(frame: pd.DataFrame, options: Options) -> History:
    plain = pd.DataFrame({name: _for_json(column) for name, column in frame.reset_index(drop=True).items()})
    # As JSON Lines, the frame goes through the same inference as a file.
    data = plain.to_json(orient="records", lines=True, date_format="iso", date_unit="ns", double_precision=15).encode()
    has_fields = any(option in ("fields", "none") for option, _ in options)
    if not has_fields and not (data.strip() and has_operations("", with_steps(data) or data)):
        column_names = ", ".join(map(str, frame.columns))
        raise HistoryError(
            f"cannot find the operation or time columns of the data frame (columns: {column_names or 'none'}); "
            "specify them, as in fields='f=COLUMN,type=COLUMN'"
        )
    history = load_records("the data frame", data, None, options)
    if history.reading:  # the inferred field mapping
        for meaning in ("key", "value", "input", "output"):
            for field in history.reading.fields.get(meaning, ()):
                _require_exact_integers(frame, field)
    return history


def _for_json(column: pd.Series[Any]) -> pd.Series[Any]:
    """Convert the types that `to_json` cannot write, or writes in another form than `from_records` does."""
    kind = column.dtype.kind
    if kind == "m":
        return column.astype("timedelta64[ns]").dt.total_seconds()
    if kind == "M":
        return pd.to_datetime(column.astype(object), utc=True) if isinstance(column.dtype, pd.ArrowDtype) else column
    if kind in "OS" and not isinstance(column.dtype, pd.StringDtype):
        column = pd.Series([*map(_without_bytes, column.astype(object))], dtype=object)
    # pandas converts integer columns with missing values to floats, so a written 3 would be read as 3.0.
    return column.convert_dtypes()


def _without_bytes(value: Any) -> Any:
    if isinstance(value, bytes | bytearray):
        return as_json(bytes(value))
    if isinstance(value, dict):
        return {_without_bytes(name): _without_bytes(item) for name, item in value.items()}
    if isinstance(value, set | frozenset) or getattr(value, "shape", None):
        value = as_json(value)
    return [*map(_without_bytes, value)] if type(value) in (list, tuple) else value


def _require_exact_integers(frame: pd.DataFrame, name: str) -> None:
    """Raise HistoryError if pandas has rounded the column's integers, as it does where some are missing."""
    for index, column in enumerate(frame.columns):
        if str(column) == name and frame.dtypes.iloc[index].kind == "f":
            largest = frame.iloc[:, index].abs().max()
            if MAX_EXACT_INTEGER < largest < inf:
                raise HistoryError(
                    f"the data frame column {name} has lost precision in integers as large as {largest:.0f}, because "
                    "pandas converts columns with missing values to floats: read it with dtype 'Int64' or 'string'"
                )


def _operation(row: Mapping[Any, Any]) -> Operation:
    """The operation of a row of `to_pandas`."""
    values = {name: to_value(row[name]) for name in ("key", "input", "output")}
    numbers = {name: None if row.get(name) is None else int(row[name]) for name in ("return", "completed")}
    return Operation(
        index=int(row["index"]),
        process=int(row["process"]),
        f=row["f"],
        **values,
        outcome=row["outcome"],
        call=int(row["call"]),
        return_=numbers["return"],
        invoked=int(row["invoked"]),
        completed=numbers["completed"],
        node=row.get("node"),
        error=row.get("error"),
    )
