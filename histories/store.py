"""Loading histories from files in any known format, and saving them."""

import os
from collections.abc import Mapping
from functools import partial
from importlib import import_module
from typing import Final
lazy from pathlib import Path

from splitbrain.errors import HistoryError, RunDirectoryError, UsageError
from splitbrain.support import output_file
from splitbrain.support.loading import resolve
from splitbrain.support.masking import masked, unmasked

from . import files
from .argument_errors import argument_error, conversion_advice
from .field_mapping import OWN_MODEL, Options, RawOption, parse, require_effect
from .formats.detect import Spellings, require_format
from .formats.missing_events import missing_events_warning
from .general_reader import read
from .history import History
from .jepsen_store import HISTORIES
from .surrogates import without_lone_surrogates
from .transactions import files as transactions
lazy from .formats.excerpts.detect import extract_excerpt
lazy from .truncation import read_whole_lines

RECORDED: Final = "history.jsonl"
"""The history in a run directory."""

WRITERS: Final = {"splitbrain": ".formats.jsonl:write", "jepsen": ".formats.jepsen.history:write"}
"""The formats that can be written, and their writers."""


def load(
    path: str | os.PathLike[str], format: str | None = None, fields: RawOption = "", answers: RawOption = ""
) -> History:
    """Load a history from a file or a run directory.

    >>> result = run("raft", seed=1, time="1s", directory="my-run")
    >>> load("my-run").operations == result.history.operations
    True

    The history's `reading` says how the file was interpreted, and its `warnings` what was omitted, reordered or
    ambiguous. Raises HistoryError for an unreadable file, and UsageError for a bad argument.

    Args:
        path: The file or the run directory. `-` is standard input.
        format: The format's name. By default it is detected.
        fields: As for `check`.
        answers: As for `check`.
    """
    try:
        options = parse(fields, answers)
        history = load_with(path, format, options)
    except MemoryError:
        raise HistoryError("there is not enough memory for the history", os.fsdecode(path)) from None
    # Reject options that name a token or an operation which the file lacks.
    require_effect(history.reading.unused if history.reading else (), options, history.reading)
    return history


def load_with(path: str | os.PathLike[str], format: str | None, options: Options) -> History:
    """The same as `load`, with parsed options."""
    if format is not None:
        require_format(format)
    path = _file_of(path)
    return load_content(os.fsdecode(path), files.read(path), format, options)


def load_content(name: str, data: bytes, format: str | None, options: Options) -> History:
    """The same as `load_with`, for the result of `files.read`."""
    if not data or data.isspace():
        raise HistoryError("the file is empty", name)
    # Plain records and binary files are not excerpts.
    if data[:100].lstrip(b"[ \t\r\n").startswith(b"{") or files.is_bincode(name, data):
        history = load_bytes(name, data, format, options)
    else:
        history = _load_excerpt(name, data, format, options)
    warnings = [*filter(None, (missing_events_warning(data), _single_time_warning(history)))]
    return history.with_warnings((*warnings, *history.warnings)) if warnings else history


def _single_time_warning(history: History) -> str:
    fields = history.reading.fields if history.reading else {}
    if not fields.get("call") or fields["call"] != fields.get("return"):
        return ""
    return (
        f"`{'+'.join(fields['call'])}` is both the start and the end of each operation: if operations can overlap, "
        "a violation may be false, so record both times or check a level that needs none"
    )


def _load_excerpt(name: str, data: bytes, format: str | None, options: Options) -> History:
    excerpt = extract_excerpt(name, data)  # Converts a fragment, as pasted into a bug report, to records.
    history = load_bytes(name, excerpt.records, format, options)
    if not excerpt.has_original_lines:
        history = history.with_source(has_original_lines=False)
    if excerpt.warning:
        history = history.with_warnings((excerpt.warning, *history.warnings))
    return history.with_source(unjudged=excerpt.inconclusive_reason) if excerpt.inconclusive_reason else history


def load_bytes(name: str, data: bytes, format: str | None, options: Options) -> History:
    """Parse a history from a file's content, whose last line may be truncated."""
    if data.endswith(b"\n") or files.is_bincode(name, data):
        return load_records(name, data, format, options)
    return read_whole_lines({name: data}, partial(_load_only_file, format), options)


def _load_only_file(format: str | None, contents: Mapping[str, bytes], options: Options) -> History:
    [(name, data)] = contents.items()
    return load_records(name, data, format, options)


def load_records(
    name: str, data: bytes, format: str | None, options: Options, spellings: Spellings | None = None
) -> History:
    """Parse all lines of the data, trying the transaction readers first."""
    data = without_lone_surrogates(unmasked(data))
    try:
        # With a user's own model, operations stay as they were recorded.
        history = None if format or OWN_MODEL in options else transactions.read(name, data, options, spellings)
        return read(name, data, format, options, spellings=spellings) if history is None else history
    except HistoryError:
        transactions.refuse_log_without_results(name, data)  # Raises a more helpful error for a server's SQL log.
        raise


def _file_of(path: str | os.PathLike[str]) -> str | os.PathLike[str]:
    """Resolve a run directory or a Jepsen test folder to its history file. Return other paths unchanged."""
    if not isinstance(path, str | bytes | os.PathLike):
        advice = "this history is already loaded" if isinstance(path, History) else conversion_advice(path)
        raise argument_error("load() takes the path of a file", path, advice)
    candidates = (os.path.join(os.fsdecode(path), name) for name in (RECORDED, *HISTORIES))
    return next(filter(os.path.isfile, candidates), path) if os.path.isdir(path) else path


def save(history: History, path: str | os.PathLike[str], format: str | None = None) -> None:
    """Write the history to a file in Splitbrain's format, from which `load` returns an equal history.

    With format `jepsen` or an `.edn` suffix, writes EDN for Knossos and Elle, without the warnings. A `.gz`, `.bz2`,
    `.xz` or `.zst` suffix enables compression. An existing file is replaced only after the write succeeds. The history
    of an ambiguous or truncated file is checked first. If it is inconclusive, so is the saved file.

    Raises `RunDirectoryError` if writing fails, `HistoryError` if the history contains something that is not a `Value`
    or is such an inconclusive one in EDN, and `UsageError` for an unknown format.
    """
    if not isinstance(history, History):
        raise argument_error("save() takes a history and a path, as in save(history, 'history.jsonl')", history)
    if not isinstance(path, str | os.PathLike):
        raise argument_error("save() takes the path of a file", path)
    target = Path(path)
    compressor = _COMPRESSORS.get(target.suffix.lower())
    format = format or _format_of(target.with_suffix("") if compressor else target)
    if format not in WRITERS:
        raise UsageError(f"cannot write format {format!r}: the writable formats are {', '.join(WRITERS)}")
    content = masked(resolve(WRITERS[format], __package__)(history.for_export()))
    try:
        output_file.write_archive(path, [import_module(compressor).compress(content) if compressor else content])
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else None
        raise RunDirectoryError(f"{path}: cannot write the history: {reason or error}") from None


def _format_of(path: Path) -> str:
    """Choose the output format from the suffix. Raises UsageError for a table format such as `.csv`."""
    if path.suffix.lower() in _TABLE_SUFFIXES:
        advice = "for other formats, export the data frame from history.to_pandas()"
        raise UsageError(f"{path}: save() writes JSON Lines, and EDN for Jepsen: {advice}")
    return "jepsen" if path.suffix.lower() == ".edn" else "splitbrain"


_TABLE_SUFFIXES: Final = frozenset(
    (".arrow", ".csv", ".feather", ".parquet", ".pickle", ".pkl", ".tsv", ".xls", ".xlsx")
)
_COMPRESSORS: Final = {".gz": "gzip", ".bz2": "bz2", ".xz": "lzma", ".zst": "compression.zstd"}
