"""Ping-pong is correct under all its faults, and its planted bugs are found."""

import pytest
from seed_search import failing, is_inconclusive, seeds

from splitbrain.bench.pipeline.run import run
from splitbrain.systems.ping_pong import system


@pytest.mark.slow
def test_ping_pong_is_valid() -> None:
    results = [run(test) for test in seeds("ping_pong", 20, operations=60)]
    assert [each for each in results if not (each or is_inconclusive(each))] == []
    assert sum(map(bool, results)) >= 15


@pytest.mark.parametrize("bug", system.bugs)
def test_each_planted_bug_is_found(bug: str) -> None:
    assert failing("ping_pong", bug=bug, operations=60).found_by == ("echo",)
