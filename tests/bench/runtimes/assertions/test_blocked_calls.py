"""The verdict on calls that the hosts of a course kit report as blocked."""

import pytest

from splitbrain.bench.runtimes.assertions.blocked_calls import GRACE_SECONDS, Blocked, BlockedCalls, Unblocked

GET = Blocked(33, "KVServer.Get", stack=("server.go:5",), others=("raft.go:1", "raft.go:1", "raft.go:2"))


def test_finding_has_the_stack_and_the_rarest_other_location_first() -> None:
    calls, waits = BlockedCalls(), []
    calls.add("n1", GET, time=107)
    (finding,) = calls.check(waits.append, origin=100)
    assert (finding.node, finding.time, sum(waits)) == ("n1", 7, GRACE_SECONDS)
    assert finding.stack[1:] == ("  server.go:5", "Other goroutines of n1:", "  raft.go:2", "  raft.go:1 (2 times)")


@pytest.mark.parametrize(
    ("server", "caller", "fails"), [("n1", 33, False), ("n1", None, False), ("n1", 0, True), ("n2", None, True)]
)
def test_report_can_be_withdrawn_during_the_wait(server: str, caller: int | None, fails: bool) -> None:
    calls = BlockedCalls()
    calls.add("n1", GET, time=0)
    assert bool(calls.check(lambda _: calls.add(server, Unblocked(caller), time=1), origin=0)) == fails


def test_run_without_reports_does_not_wait() -> None:
    waits = []
    assert BlockedCalls().check(waits.append, origin=0) == ()
    assert not waits
