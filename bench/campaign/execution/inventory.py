"""Lists the code that a machine would test, so that a campaign can compare its workers with itself.

As a program it reads tests from standard input and writes their inventory to the file that its argument names. A Dask
worker runs it in a new process, which has imported no earlier version of the adapter.
"""

import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from splitbrain.errors import SplitbrainError
from splitbrain.support.loading import resolve as load
from splitbrain.systems.database import programs_of

from ...definition.test import Test
from ...definition.user_files import file_hash, programs_on_path, project_files_of
from ...runtimes.adapters.programs import chosen_programs, find
from ...runtimes.capabilities import require_platform
from ...runtimes.provenance import Provenance, differences
from ...setup.setup import setup_of
from .code_version import provenance_by_system
from .job import Job


class Inventory(msgspec.Struct, frozen=True):
    code: list[Provenance]
    """The versions and project files of each test."""
    programs: list[dict[str, str | None]]
    """For each test, the SHA-256 of its programs by name. Two builds can print the same version."""
    local_files: dict[str, str | None]
    """The SHA-256 of all these files by absolute path. Paths differ between machines, so they are not compared."""


def inventory_of(tests: Sequence[Job]) -> Inventory:
    """Raises SplitbrainError if a system or program is missing."""
    code = provenance_by_system(tests)
    programs = [_programs(job.test) for job in tests]
    paths = {str(file.path) for job in tests for file in project_files_of(job.test)}
    paths |= {os.path.abspath(path) for each in programs for path in each.values()}
    local_files = {path: file_hash(path) for path in paths}
    return Inventory(
        [_comparable(code[job.test.system]) for job in tests],
        [{name: local_files[os.path.abspath(path)] for name, path in each.items()} for each in programs],
        local_files,
    )


def mismatches(expected: Inventory, found: Inventory) -> Iterator[str]:
    """A phrase for each difference between two inventories of the same tests."""
    for ours, theirs in zip(expected.code, found.code, strict=True):
        yield from differences(ours, theirs)
    for programs, their_programs in zip(expected.programs, found.programs, strict=True):
        for name, digest in programs.items():
            if their_programs.get(name) != digest:
                yield f"{name} is {'a different build' if name in their_programs else 'missing'}"


def require_runnable(tests: Sequence[Job]) -> None:
    """Raises UsageError if this machine lacks the platform or the simulator that a test needs."""
    for job in tests:
        setup = setup_of(job.test)
        require_platform(setup.kind.capabilities(job.test), job.test)
        if setup.is_traced:
            load("splitbrain.bench.runtimes.tracer.simulation:require_tracer")()


def _comparable(provenance: Provenance) -> Provenance:
    """Hashes identify the project and its programs better than commits and version strings do."""
    commits = {name: each.removesuffix("-dirty") for name, each in provenance.commits.items() if name == "splitbrain"}
    return replace(provenance, commits=commits, programs={})


def _programs(test: Test) -> dict[str, str]:
    """The path of each program that the test starts on this machine."""
    if test.remote is not None:
        return {}
    database = setup_of(test).system.database  # the system's adapter, if it has one
    declared = {} if database is None else programs_of(database)
    if not declared:
        return programs_on_path(test)
    chosen, newer = chosen_programs(declared, dict(test.binaries), test.upgrade)
    upgraded = {f"{name} after the upgrade": path for name, path in newer.items()}
    return programs_on_path(test) | find(declared, chosen) | upgraded


def main() -> None:
    try:
        tests = msgspec.json.decode(sys.stdin.buffer.read(), type=list[Job])
        require_runnable(tests)
        Path(sys.argv[1]).write_bytes(msgspec.json.encode(inventory_of(tests)))
    except SplitbrainError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
