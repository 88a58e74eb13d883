"""Reads and writes the campaign directory, from which a killed campaign can be resumed.

runs/<name>.html                redirects to the latest report of that campaign
runs/<name>/                    later campaign runs use <name>-2, and so on
    campaign.json               the plan and the code versions
    results.jsonl               one line per finished run, written immediately
    repeats.jsonl               one line per rerun
    causes.json                 the failure database for the next campaign run
    index.html                  the report
    <run id>/                   saved runs
    held/<number>/              failures of simulated servers, without logs, until they are saved in full
"""

import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import count
from pathlib import Path
from types import TracebackType
from typing import IO

import msgspec

from splitbrain.checkers.models.stale_or_lost import VANISHED
from splitbrain.errors import RunDirectoryError
from splitbrain.reports.events.files import as_json
from splitbrain.reports.model import migration
from splitbrain.reports.model.causes import operation_of
from splitbrain.support import output_file
from splitbrain.support.file_lock import try_lock
from splitbrain.support.masking import masked, unmasked

from ...runtimes.provenance import Provenance
from ...storage.campaign_directories import Labels, ResultSizes, directories_by_number
from ...storage.file_names import CAMPAIGN, HELD, RERUNS, ROWS
from ...storage.run_directory import create_runs_directory
from .plan import CampaignPlan
from .row import VERSION, RerunRow, ResultRow


class CampaignMetadata(Labels, frozen=True, kw_only=True):
    """The content of `campaign.json`. `provenance` identifies the code of each system."""

    version: int = VERSION
    plan: CampaignPlan
    provenance: Mapping[str, Provenance]
    loaded_sizes: ResultSizes | None = None
    """The progress of the earlier campaign runs when this one started, if it is known."""

    @property
    def release(self) -> str:
        """The stamp of its runs, or "" if it is unknown."""
        return next((each.release for each in self.provenance.values()), "")


class RowWriter:
    """Appends result rows to a file under an exclusive lock. Use it as a context manager.

    Raises RunDirectoryError if the file is locked or cannot be written.
    """

    def __init__(self, directory: Path, file: str = ROWS) -> None:
        self._path = directory / file
        try:
            self._file: IO[bytes] = open(self._path, "ab", buffering=0)  # noqa: SIM115 (closed in __exit__)
        except OSError as error:
            raise RunDirectoryError(f"{self._path}: cannot be written: {error.strerror}") from None
        if not try_lock(self._file):
            self._file.close()
            raise RunDirectoryError(f"{directory}: this campaign is still running")
        self._size = _complete_size(self._path)
        self._file.truncate(self._size)  # Drop an incomplete last line.

    def __enter__(self) -> RowWriter:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._file.close()

    def write(self, row: ResultRow) -> None:
        """Append a row. A partial write is rolled back."""
        line = masked(as_json(row)) + b"\n"
        try:
            written = 0
            while written < len(line):
                written += self._file.write(line[written:]) or 0
        except OSError as error:
            with suppress(OSError):
                self._file.truncate(self._size)
            problem = f"{self._path}: cannot be written: {error.strerror}"
            raise RunDirectoryError(
                f"{problem}; finished runs are saved: free some space and continue with --resume"
            ) from None
        self._size += len(line)


def holding_path(campaign: Path, number: int) -> Path:
    """Return the temporary directory of a failed job that has not been saved in full yet."""
    return campaign / HELD / str(number)


def create(runs: Path, metadata: CampaignMetadata) -> Path:
    """Create a campaign directory with its metadata. On failure, remove it and raise RunDirectoryError."""
    data = msgspec.json.format(msgspec.json.encode(metadata, order="deterministic"), indent=2)
    name = metadata.name
    last = max(directories_by_number(runs, name), default=0)  # Pruning leaves gaps in the numbers.
    for number in count(last + 1):
        path = runs / (name if number == 1 else f"{name}-{number}")
        try:
            create_runs_directory(runs)
            path.mkdir(parents=True)
        except FileExistsError:
            continue
        except OSError as error:
            raise RunDirectoryError(f"{path}: cannot be created: {error.strerror}") from None
        try:
            output_file.write(path / CAMPAIGN, [data, b"\n"])
        except OSError as error:
            shutil.rmtree(path, ignore_errors=True)
            raise RunDirectoryError(f"{path}: cannot be written: {error.strerror}") from None
        return path
    raise AssertionError("there is always a next number")


def read_metadata(directory: Path) -> CampaignMetadata:
    """Read `campaign.json`. Raises RunDirectoryError on failure."""
    path = directory / CAMPAIGN
    try:
        metadata = msgspec.json.decode(unmasked(path.read_bytes()), type=CampaignMetadata)
    except OSError as error:
        raise RunDirectoryError(f"{path}: cannot be read: {error.strerror}") from None
    except msgspec.DecodeError as error:
        raise RunDirectoryError(f"{path}: not a valid campaign file: {error}") from None
    if metadata.version > VERSION:
        raise RunDirectoryError(f"{path}: written by a newer version of Splitbrain: upgrade to read it")
    return metadata


def read_rows(directory: Path) -> Iterator[ResultRow]:
    """Yield the rows in completion order, except an incomplete last line. Raises RunDirectoryError on failure."""
    return _read(directory / ROWS, ResultRow)


def read_inputs(directory: Path) -> dict[str, str]:
    """Return the hashes of the project files that the campaign's runs have read."""
    inputs: dict[str, str] = {}
    for row in read_rows(directory):
        inputs |= row.inputs or {}
    return inputs


def read_reruns(directory: Path) -> Iterator[RerunRow]:
    """Like `read_rows`, for reruns. A "measure" only estimated the rate of a failure that is already counted."""
    return (row for row in _read(directory / RERUNS, RerunRow) if row.purpose != "measure")


def decode_row[R: ResultRow](line: bytes, kind: type[R]) -> R:
    """Decode a line that any release has stored. Raises msgspec.DecodeError."""
    row = msgspec.json.decode(unmasked(line), type=kind)
    fields = migration.outcome_fields(row, row.run_warnings)
    if row.found_by and not row.failure:  # Up to 0.7, only the cause described a failure.
        fields["failure"] = migration.failure_name(row.cause, row.found_by)
        fields["failed_operation"] = operation_of(row.cause)
    if row.failure == VANISHED:
        fields |= migration.vanished_write_fields(msgspec.json.decode(line))
    return msgspec.structs.replace(row, **fields)


def _read[R: ResultRow](path: Path, kind: type[R]) -> Iterator[R]:
    try:
        with open(path, "rb") as file:
            for number, line in enumerate(file, 1):
                if not line.endswith(b"\n"):
                    return
                try:
                    yield decode_row(line, kind)
                except msgspec.DecodeError as error:
                    raise RunDirectoryError(
                        f"{path}: line {number} is not a valid result: {error}: remove it"
                    ) from None
    except FileNotFoundError:
        return
    except OSError as error:
        raise RunDirectoryError(f"{path}: cannot be read: {error.strerror}") from None


def _complete_size(path: Path) -> int:
    """Return the file's size in bytes, excluding an incomplete last line."""
    size = path.stat().st_size
    with open(path, "rb") as file:
        end = size
        while end:
            begin = max(0, end - (1 << 16))
            file.seek(begin)
            newline = file.read(end - begin).rfind(b"\n")
            if newline >= 0:
                return begin + newline + 1
            end = begin
    return 0
