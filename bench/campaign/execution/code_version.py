"""Identifies the code under test, so that a campaign never mixes the results of two versions.

A `Provenance` holds the versions, commits and file hashes that a run depends on.
"""

from collections.abc import Iterable, Iterator, Mapping

from msgspec.structs import replace

from ...definition import catalogue
from ...definition.user_files import hashes
from ...runtimes.provenance import Provenance, differences
from ...setup.setup import setup_of
from .job import Job


def provenance_by_system(tests: Iterable[Job]) -> dict[str, Provenance]:
    """Return the current provenance of each system."""
    by_system: dict[str, Provenance] = {}
    for job in reversed([*tests]):
        system = job.test.system
        provenance = by_system.get(system) or setup_of(job.test).provenance()
        files = provenance.files | hashes(job.test)  # Each test may add its own workload and programs.
        by_system[system] = replace(provenance, files=files)
    return dict(sorted(by_system.items()))


def declared_names(tests: Iterable[Job]) -> dict[str, str]:
    """Map each system to its declared name, such as `tested:system` to `store`."""
    return {system: catalogue.declared_name(system) for system in sorted({job.test.system for job in tests})}


def changes(before: Mapping[str, Provenance], now: Mapping[str, Provenance]) -> Iterator[str]:
    """Yield a message for each system whose code has changed."""
    for system, provenance in before.items():
        changed = differences(provenance, now[system])
        if changed and changed != differences(now[system], now[system]):  # A dirty working tree alone is not a change.
            yield f"{system} was tested with different code: {'; '.join(changed)}"
