"""A pytest test that runs the store under faults."""

from splitbrain import run


def test_no_write_is_lost_when_servers_are_killed() -> None:
    result = run("kvstore:system", faults="kill", seed=1, time="3s")
    assert result, result.explain()
