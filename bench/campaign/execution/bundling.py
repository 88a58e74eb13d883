"""Bundles the system of a campaign, with the files that its servers read.

A *bundle* is an archive of the user's code, which is sent to Dask workers or stored with the results. A *probe* is a
short run without faults. Its *inputs* are the files that the simulator saw its servers read.
"""

import os
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from ...definition import catalogue
from ...definition.paths import display_path
from ...definition.secret_files import VERSION_CONTROL, is_data, is_hidden_data, is_likely_secret
from ...definition.test import Test
from ...definition.user_files import file_at, included, project_files_of, unbundled_data
from ...runtimes.bundle import Bundle, bundle_of
from ...runtimes.registry import runtime_kind_for
from .job import Job
from .loop import run_jobs
from .pool import Limits, Pool
from .row import ResultRow

PROBE_OPERATIONS: Final = 10


class Bundler:
    """Finds the files that servers need to start by simulating a short run of each test on this machine."""

    def __init__(self, jobs: Sequence[Job], limits: Limits, note: Callable[[str], None]) -> None:
        self._tests = [job.test for job in jobs]
        self._note = note
        self._inputs: set[str] = set()
        self._reported: defaultdict[str, set[Path]] = defaultdict(set)
        probes = dict.fromkeys(_probe(test) for test in self._tests if _runs_project_programs(test))
        with Pool(1, limits) as pool:
            run_jobs(probes, pool, self._add_probe, lambda: True)
        self.bundle = self._pack()

    def extend(self, inputs: Iterable[str]) -> None:
        """Add files that later runs have read, such as a module that a server loads only during recovery."""
        if added := set(inputs) - self._inputs:
            self._inputs |= added
            self.bundle = self._pack()

    def _add_probe(self, row: ResultRow) -> None:
        """Add the files that a probe read. Servers that served no request may not have read all that they need."""
        self._inputs.update(row.inputs or ())
        if row.tested is None or not row.tested.succeeded:
            self._note(
                f"the bundle may lack files, because a short simulated run of {row.system} served no request "
                f"({row.sentence}); add missing files with --include"
            )

    def _pack(self) -> Bundle:
        bundle = bundle_of(self._tests, filter(None, map(file_at, self._inputs)))
        self._report_contents(bundle.paths)
        return bundle

    def _report_contents(self, bundled: set[Path]) -> None:
        # Files are `needed` if they are code or were read, `requested` by --include, and `mentioned` if code names
        # them.
        needed = {Path(os.path.abspath(path)) for path in self._inputs}
        needed |= {file.path for test in self._tests for file in project_files_of(test)}
        requested = {file.path for test in self._tests for file in included(test.include)}
        mentioned = {path for test in self._tests for path in unbundled_data(test)}

        added = filter(is_data, bundled - requested)
        withheld = (path for path in needed - bundled if is_likely_secret(path) or is_hidden_data(path))
        missing = (path for path in mentioned - needed if not is_likely_secret(path))
        self._report("the bundle contains these data files, which your system uses:", added)
        self._report("--include adds these likely secrets to the bundle:", filter(is_likely_secret, bundled))
        self._report(
            "hidden files and likely secrets are not bundled, although your system uses them:",
            map(_repository_or_file, withheld),
        )
        self._report("your code refers to files that are not bundled; if it needs them, pass --include", missing)

    def _report(self, message: str, paths: Iterable[Path]) -> None:
        """List the paths that were not yet reported with this message."""
        if new := set(paths) - self._reported[message]:
            self._reported[message] |= new
            self._note(f"{message} {_listed(new)}")


def _runs_project_programs(test: Test) -> bool:
    """Return whether the test needs a probe: its servers are traceable programs that may read project files."""
    is_installed = catalogue.bundled(test.system) and not test.binaries
    if is_installed or test.remote or catalogue.is_simulated_compose_file(test.system, test.mode):
        return False
    kind = runtime_kind_for(test)
    return kind.uses_tracer or kind.can_be_simulated


def _probe(test: Test) -> Job:
    simulated = replace(test, mode="simulated", network="loopback")
    return Job(test=replace(simulated, seed=0, faults="none", schedule=(), plan=None, operations=PROBE_OPERATIONS))


def _repository_or_file(path: Path) -> Path:
    """Shorten `.git/refs/heads/main` to `.git`."""
    return next((folder for folder in path.parents if folder.name in VERSION_CONTROL), path)


def _listed(paths: Iterable[Path]) -> str:
    return ",".join(sorted(set(map(display_path, paths))))
