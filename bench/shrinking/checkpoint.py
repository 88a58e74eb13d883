"""Saves the progress of shrinking in a run's `shrinking.json`, so that a later command can resume it.

Shrinking applies a fixed list of *passes*, each of which tries smaller versions of a failing test. Suppose that time
runs out in the fourth pass. The checkpoint then has `passes=3`, the `smallest` failing test, and the tests already
`tried`. The next command reruns `smallest` to confirm that it still fails, and restarts the fourth pass without the
tried tests.
"""

from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support import output_file

from ..definition.test import Test
from ..pipeline.run import RunResult
from ..runtimes.provenance import Provenance
from ..setup.setup import Setup
from ..storage.file_names import SHRINKING
from ..storage.saved_runs import decoded

FORMAT: Final = 1


class Checkpoint(msgspec.Struct, kw_only=True):
    """The content of `shrinking.json`. Its progress counts only while `provenance` and `event_log` match the run."""

    format: int = FORMAT
    provenance: Provenance | None = None  # the versions and hashes of the code under test
    event_log: str = ""
    """The hash of the failed run's event log, which identifies that run."""
    smallest: Test | None = None
    original: Test | None = None
    """Set only in the directory of a shrunk run: the test that it was shrunk from. See `save_original`."""
    passes: int = 0
    """The number of completed passes, in the order of pass_order.py."""
    tried: set[str] = set()
    """The run ids of the candidate tests so far, whether they failed or passed."""
    seconds: float = 0.0
    """The largest `--shrink-time` so far, or the time used until Ctrl-C."""
    has_tried_kinds: bool = False
    """Whether the failure was lost without each kind of fault that `smallest` has."""
    finished: bool = False
    """Whether all passes completed, so that more time would not help."""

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


def checkpoint_of(result: RunResult, setup: Setup, directory: Path) -> Checkpoint:
    """Return the checkpoint from which to shrink the run. Discard its progress if the code or the run has changed."""
    stored = read_checkpoint(directory)
    provenance = setup.provenance()
    is_current = (stored.provenance, stored.event_log) == (provenance, result.record.event_log)
    fresh = Checkpoint(provenance=provenance, event_log=result.record.event_log, original=stored.original)
    return stored if is_current else fresh


def save_original(original: Test, directory: Path) -> None:
    """Record the unshrunk test in a shrunk run's directory, so that a later `--emit-test` can write both tests."""
    msgspec.structs.replace(read_checkpoint(directory), original=original).save(directory)
