"""Lists run directories with their verdicts, without loading their histories.

The private structs have only those fields of `test.json` and `results.json` that a listing needs. Decoding a complete
`Test` would import its system.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import msgspec

from splitbrain.reports.model.migration import failure_name
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.run_counts import RunCounts, after_warm_up
from splitbrain.support.masking import unmasked
from splitbrain.systems.mode_names import from_stored_mode

from ..exit_codes import exit_code_for
from .file_names import EXTENDED_DIR, REPORT, RESULTS, SHRUNK_DIR, TEST


@dataclass(frozen=True)
class SavedRun:
    """A summary of a saved run. `ended` is Unix time in seconds, and `name` is the system's declared name."""

    directory: Path
    ended: float
    system: str
    seed: int
    grade: str
    sentence: str
    cause: str
    violation: str  # the violation's own message, or "". `sentence` explains the run's verdict.
    bug: str | None = None
    options: tuple[tuple[str, str], ...] = ()
    operations: int = 0  # without the warm-up
    name: str = ""
    failure: str = ""
    """The name of the failure; "" if the run has not failed."""
    origin: Origin | None = None
    summary: str = ""  # for a pass, the `sentence` without its counts and caveats
    caveat_count: int = 0
    mode: str = "simulated"

    @property
    def exit_code(self) -> int:
        return exit_code_for(self.grade)


def list_saved_runs(runs: Path) -> Iterator[SavedRun]:
    """Iterate over the runs in all subfolders of `runs`. A run without results is `interrupted`."""
    directories = (path.parent for path in runs.glob(f"*/*/{TEST}"))
    return filter(None, (load_saved_run(path) for path in directories if path.name not in (SHRUNK_DIR, EXTENDED_DIR)))


def load_saved_run(directory: Path) -> SavedRun | None:
    """The run in a directory; None if its test cannot be read."""
    recorded = decoded(directory / TEST, _Recorded)
    if recorded is None:
        return None
    results = decoded(directory / RESULTS, _Results)
    last_written = directory / (TEST if results is None else RESULTS)
    results = results or _Results(_Record("interrupted", "the run did not finish"))
    test = recorded.test
    record = results.record
    violation = results.violation
    return SavedRun(
        directory=directory,
        ended=last_written.stat().st_mtime,
        system=test.system,
        seed=test.seed,
        grade=record.grade,
        sentence=record.sentence,
        cause=results.cause,
        violation=violation.sentence if violation else "",
        bug=test.bug,
        options=test.options,
        operations=after_warm_up(results.operations, record.tested),
        # The fact may read "NAME (SYSTEM)", as in "store (tested:system)".
        name=dict(record.facts).get("system", test.system).removesuffix(f" ({test.system})"),
        failure=(violation.name or failure_name(results.cause)) if violation else "",
        origin=results.origin,
        summary=record.summary,
        caveat_count=len(record.caveats),
        mode=from_stored_mode(test.world),
    )


def has_report(directory: Path) -> bool:
    """Whether a run has a report, or the results from which `show` and `serve` render one."""
    return (directory / REPORT).exists() or (directory / RESULTS).exists()


def has_passed(directory: Path) -> bool:
    """Whether the directory contains a run that passed."""
    results = decoded(directory / RESULTS, _Results)
    return results is not None and results.record.grade == "valid"


class _Test(msgspec.Struct):
    system: str
    seed: int
    bug: str | None = None
    options: tuple[tuple[str, str], ...] = ()
    world: str = "simulated"


class _Recorded(msgspec.Struct):
    test: _Test


class _Record(msgspec.Struct):
    grade: str
    sentence: str
    facts: tuple[tuple[str, str], ...] = ()
    summary: str = ""
    caveats: tuple[object, ...] = ()
    tested: RunCounts | None = None


class _Violation(msgspec.Struct):
    sentence: str
    name: str = ""


class _Results(msgspec.Struct):
    record: _Record
    cause: str = ""  # the failure's message without details
    violation: _Violation | None = None
    origin: Origin | None = None
    operations: int = 0


def decoded[T](path: Path, kind: type[T]) -> T | None:
    """Decode a JSON file as `kind`. Return None if it is unreadable or malformed."""
    try:
        return msgspec.json.decode(unmasked(path.read_bytes()), type=kind)
    except OSError, UnicodeError, msgspec.DecodeError:
        return None
