"""Detects and joins histories that are split across files, such as one file per client."""

import os
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import partial
from itertools import combinations, pairwise

import msgspec

from splitbrain.errors import HistoryError, UsageError

from . import files
from .column_functions import distinct
from .field_mapping import Options
from .formats.detect import Spellings, detect
from .formats.parsers.lines import Record
from .formats.parsers.records import Records
from .history import History
from .operation import Value
from .source import LastLine, Truncation
from .store import load_records, load_with
from .truncation import Contents, read_whole_lines


class _Part(msgspec.Struct, frozen=True):
    """A summary of one file, for deciding whether it belongs to the same run as others."""

    path: str
    clients: frozenset[int | str]
    keys: frozenset[Value]
    span: tuple[int, int]
    layout: Hashable  # The suffix without digits, and the client and operation fields. Equal within a run.
    client_field: str | None
    is_sequential: bool  # No operations overlap, so a file without a client field may be one client.

    def overlaps(self, other: _Part) -> bool:
        """Whether both use a key, and their times overlap."""
        overlaps = self.span[0] <= other.span[1] and other.span[0] <= self.span[1]
        return overlaps and not self.keys.isdisjoint(other.keys)

    def may_belong_with(self, other: _Part) -> bool:
        """Files of one named client each need not overlap: a reader may start after the writer has ended."""
        is_per_client = len(self.clients) == len(other.clients) == 1
        return self.overlaps(other) or (is_per_client and not self.keys.isdisjoint(other.keys))


def likely_parts(paths: Sequence[str], format: str | None, options: Options) -> Iterator[list[str]]:
    """Groups of neighbouring files that have different clients, common keys, and overlapping times or one client."""
    for neighbours in _neighbours(paths):
        groups: defaultdict[Hashable, list[list[_Part]]] = defaultdict(lambda: [[]])
        for part in sorted(_candidates(neighbours, format, options), key=lambda part: part.span[0]):
            runs = groups[part.layout]
            if any(part.clients & other.clients for other in runs[-1]):
                runs.append([])  # A client appears again, so another run begins.
            runs[-1].append(part)
        for run in (run for runs in groups.values() for run in runs):
            if any(one.may_belong_with(other) for one, other in combinations(run, 2)):
                yield sorted(member.path for member in run)


def joined(name: str, paths: Sequence[str], format: str | None, options: Options) -> History:
    """The history in the records of all the files, whose times must come from one clock. Raises `HistoryError`.

    Fields and words are inferred from all records together, because one client may only read what another wrote.
    """
    contents = {path: data for path in paths if (data := files.read(path)).strip()}
    parts = {path: part for path in contents if (part := _summarize(path, format, options))}
    return read_whole_lines(contents, partial(_joined, name, format, parts), options)


def _joined(name: str, format: str | None, parts: Mapping[str, _Part], contents: Contents, options: Options) -> History:
    formats = {format or detect(path, data) for path, data in contents.items()}
    # One name in two files at the same time stands for two clients, which must be renamed.
    share_clients = any(
        one.clients & other.clients and one.overlaps(other) for one, other in combinations(parts.values(), 2)
    )

    warnings: list[str] = []
    spellings: Spellings = {}
    truncation = None
    if formats == {"jepsen"} and not share_clients:
        lines = [*contents.values()]
    elif formats and formats <= {"records", "paired", "events", "elle"}:  # The formats that `Records` parses.
        lines = []
        for path, data in contents.items():
            source = Records(path, data)
            for record in source.as_written():
                renamed = _with_client(record, parts.get(path), share_clients)
                lines.append(msgspec.json.encode(renamed))
                if texts := source.spellings.get(source.number):  # JSON has `1.1` for both `1.1` and `1.10`.
                    unchanged = (field for field in texts if renamed.get(field) is record.get(field))
                    spellings[len(lines)] = {field: texts[field] for field in unchanged}
            if source.truncation_error:  # Another client may have seen the effect of the lost record.
                truncation = Truncation(f"line {source.truncation_error.line} of {path}")
            warnings += [f"{path}: {warning}" for warning in source.warnings]
    else:
        raise HistoryError("--join takes records (JSON, CSV, logs), or EDN files with different processes", name)

    history = load_records(name, b"\n".join(lines), format, options, spellings)
    if history.labels.times in ("positions", "none"):
        raise HistoryError("files without times cannot be joined: record a time for each event", name)
    if truncation is not None:
        history = history.with_source(truncation=truncation, last_line=LastLine(truncation.location))
    return history.with_warnings((*warnings, *history.warnings))


def _with_client(record: Record, part: _Part | None, share_clients: bool) -> Record:
    """Make the record's client unique across files, for example if each process numbers its threads from 0."""
    if part is None:
        return record
    if part.client_field is None:
        return record | {"client": part.path} if part.is_sequential and "client" not in record else record
    if not share_clients or record.get(part.client_field) == "nemesis":
        return record
    if part.client_field not in record and "." in part.client_field:
        raise HistoryError(f"another file has the same `{part.client_field}`: give each client its own", part.path)
    return record | {part.client_field: f"{part.path}:{record.get(part.client_field)}"}


def _neighbours(paths: Sequence[str]) -> list[list[str]]:
    """Group files by folder. Files that are alone in their folders, such as `client-1/log.csv`, form one more group."""
    folders = defaultdict(list)
    for path in paths:
        folders[os.path.dirname(path)].append(path)
    single = [group[0] for group in folders.values() if len(group) == 1]
    return [group for group in (*folders.values(), single) if len(group) > 1]


def _candidates(paths: Sequence[str], format: str | None, options: Options) -> list[_Part]:
    """The files that may be parts. A collection of whole histories is recognized early, so that few are read twice."""
    parts: list[_Part] = []
    for path in paths:
        if (part := _summarize(path, format, options)) is None:
            continue
        if parts and len(part.clients & parts[-1].clients) > 1:  # Several shared clients suggest separate runs.
            return []
        if part.clients or part.is_sequential:
            parts.append(part)
    return parts


def _summarize(path: str, format: str | None, options: Options) -> _Part | None:
    """Summarize a third-party file with timestamped operations.

    Return None for other files, and for pipes (read once).
    """
    if path == "-" or (os.path.exists(path) and not os.path.isfile(path)):
        return None
    try:
        data = files.read(path)
        if not data.strip() or detect(path, data) in ("splitbrain", "jepsen-log"):
            return None
        history = load_with(path, format, options)
    except HistoryError, UsageError:  # The check of the file reports it.
        return None
    if history.reading is None or not len(history) or history.labels.times in ("positions", "none"):
        return None

    columns = history.columns
    fields = history.reading.fields
    names = dict(history.labels.clients)
    client_field = next(iter(fields.get("client", ())), None)
    intervals = zip(columns.invoked, columns.completed, strict=True)
    return _Part(
        path=path,
        clients=frozenset(names.get(process, process) for process in {*columns.process} if client_field),
        keys=frozenset(columns.values[number] for number in distinct(columns.key)),
        span=history.span,
        layout=(os.path.splitext(path)[1].strip("0123456789"), client_field, fields.get("f")),
        client_field=client_field,
        is_sequential=all(end <= start for (_, end), (start, _) in pairwise(intervals)),
    )
