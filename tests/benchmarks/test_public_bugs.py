"""Each imitation of a public bug fails under its fault schedule, and the correct server passes under it."""

from functools import cache

import pytest
from public_bugs import measure
from traced import needs_namespaces, needs_tracer, require

pytestmark = [needs_tracer, needs_namespaces, pytest.mark.slow, pytest.mark.long]

BUGS = [(server, bug) for server in measure.SERVERS for bug in measure.bugs_of(server)]
build_once = cache(measure.build)


@pytest.mark.parametrize(("server", "bug"), BUGS)
def test_the_schedule_fails_only_with_its_bug(server: str, bug: str) -> None:
    require("go")
    build_once(server)
    with_bug = measure.run_schedule(server, bug, enabled=True)
    assert with_bug.failed, with_bug.verdict
    without_bug = measure.run_schedule(server, bug, enabled=False)
    assert without_bug.passed, without_bug.verdict
