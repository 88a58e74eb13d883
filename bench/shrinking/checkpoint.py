"""Stores shrinking progress in the run directory, so that a later command can resume it."""

from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support import output_file

from ..definition.test import Test
from ..run import RunResult
from ..runner.preparation import provenance_of
from ..runtimes.provenance import Provenance
from ..storage.file_names import SHRINKING
from ..storage.saved_runs import decoded

FORMAT: Final = 1


class Checkpoint(msgspec.Struct, kw_only=True):
    """The content of `shrinking.json`. It only saves work: the smallest test is run again before it is believed."""

    format: int = FORMAT
    provenance: Provenance | None = None  # the versions and hashes of the code under test
    event_log: str = ""
    """The hash of the run that is shrunk."""
    smallest: Test | None = None
    original: Test | None = None
    """The test that found the failure, if this run is itself a result of shrinking."""
    passes: int = 0
    """The number of passes of the schedule that are complete."""
    tried: set[str] = set()
    """The ids of the tests that have run."""
    seconds: float = 0.0
    """The largest `--shrink-time` that was given to the run."""
    finished: bool = False
    """Whether that time was enough."""

    def save(self, directory: Path) -> None:
        """Write the checkpoint. Ignore an unwritable directory, such as a CI artifact."""
        with suppress(OSError):
            output_file.write(directory / SHRINKING, [msgspec.json.encode(self, order="deterministic"), b"\n"])


def read_checkpoint(directory: Path) -> Checkpoint:
    """The stored checkpoint; an empty one if the file is missing, damaged, or of another format."""
    with suppress(UsageError):
        stored = decoded(directory / SHRINKING, Checkpoint)
        if stored is not None and stored.format == FORMAT:
            return stored
    return Checkpoint()


def checkpoint_of(result: RunResult, directory: Path) -> Checkpoint:
    """Return the stored checkpoint, or a new one if the code or the run has changed since it was written."""
    stored = read_checkpoint(directory)
    provenance = provenance_of(result.test)
    is_current = (stored.provenance, stored.event_log) == (provenance, result.record.event_log)
    fresh = Checkpoint(provenance=provenance, event_log=result.record.event_log, original=stored.original)
    return stored if is_current else fresh


def save_original(original: Test, directory: Path) -> None:
    """Store the original test with a shrunk run, because `--emit-test` writes both."""
    msgspec.structs.replace(read_checkpoint(directory), original=original).save(directory)
