"""The code on which the tests of a campaign depend, so that results of two versions are never mixed."""

from collections.abc import Iterable, Iterator, Mapping

from ..driving.preparation import provenance_of
from ..worlds.provenance import Provenance, differences
from .job import Job


def code_of(tests: Iterable[Job]) -> dict[str, Provenance]:
    """What the tests of each system depend on, here and now."""
    of_system = {job.test.system: job for job in tests}
    return {name: provenance_of(job.test) for name, job in sorted(of_system.items())}


def changes(before: Mapping[str, Provenance], now: Mapping[str, Provenance]) -> Iterator[str]:
    """The systems that would be tested with other code, and what is different, in words."""
    for system, provenance in before.items():
        if provenance != now[system] and (changed := differences(provenance, now[system])):
            yield f"{system} was tested with other code: {'; '.join(changed)}"
