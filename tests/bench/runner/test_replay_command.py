"""A printed line of Python rebuilds its test."""

from typing import Any

from splitbrain import Outline, Plan, Request, Stalls, Test
from splitbrain.bench.runner.replay_command import command


def test_the_line_for_thread_suspension_imports_its_names() -> None:
    test = Test("raft", plan=Plan((), Outline(10**9), stalls=Stalls(10**7, 10**8)))
    names: dict[str, Any] = {}
    exec(command(test).replace("run(", "rebuilt = ("), names)
    assert names["rebuilt"].plan == test.plan


def test_the_line_includes_explicit_requests() -> None:
    test = Test("raft", seed=1, faults="none", requests=[Request("write", "x", 1, at=10**9)])
    names: dict[str, Any] = {}
    exec(command(test).replace("run(", "rebuilt = ("), names)
    assert names["rebuilt"] == test
