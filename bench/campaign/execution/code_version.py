"""The code on which the tests of a campaign depend, so that results of two versions are never mixed."""

from collections.abc import Iterable, Iterator, Mapping

from msgspec.structs import replace

from ...definition import catalogue
from ...definition.user_files import hashes
from ...runner.preparation import provenance_of
from ...runtimes.provenance import Provenance, differences
from .job import Job


def code_of(tests: Iterable[Job]) -> dict[str, Provenance]:
    """What the tests of each system depend on, here and now."""
    found: dict[str, Provenance] = {}
    for job in reversed([*tests]):
        system = job.test.system
        provenance = found.get(system) or provenance_of(job.test)
        found[system] = replace(provenance, files=provenance.files | hashes(job.test))  # Workloads and programs vary.
    return dict(sorted(found.items()))


def names_of(tests: Iterable[Job]) -> dict[str, str]:
    """The name by which people know each system: `store` for `tested:system`, if it is declared so."""
    return {system: catalogue.declared_name(system) for system in sorted({job.test.system for job in tests})}


def changes(before: Mapping[str, Provenance], now: Mapping[str, Provenance]) -> Iterator[str]:
    """The systems that would be tested with different code, and what is different, in words."""
    for system, provenance in before.items():
        changed = differences(provenance, now[system])
        if changed and changed != differences(now[system], now[system]):  # Uncommitted changes alone are no reason.
            yield f"{system} was tested with different code: {'; '.join(changed)}"
