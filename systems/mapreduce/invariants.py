"""Invariants that hold at every moment of a run, even if no client could notice a violation."""

from collections.abc import Mapping
from typing import Final

from ..node import Node
from ..system import Broken, Monitor
from .coordinator import BUCKETS, Coordinator
from .jobs import bucket, sequential
from .messages import Job, ReduceDone, Submit


class RightOutputs:
    """Each accepted reduce output equals its part of the result of a sequential run.

    The state holds the expected results of the jobs in progress.
    """

    name = "right-outputs"
    initial: Mapping[Job, dict[str, str]] = {}
    events = frozenset((Submit, ReduceDone))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(state, Mapping)
        assert isinstance(node, Coordinator)
        if isinstance(event, Submit):
            return {
                job: state.get(job) or dict(sequential(work.submit.kind, work.submit.documents))
                for job, work in node.jobs.items()
            }
        assert isinstance(event, ReduceDone)
        work = node.jobs.get(event.job)
        if work is None or event.task not in work.outputs:
            return state
        expected = state[event.job]
        output = work.outputs[event.task]
        right = tuple((key, value) for key, value in expected.items() if bucket(key, BUCKETS) == event.task)
        if output != right:
            whose = f"the output of reduce task {event.task} of {event.job.client}'s job"
            return Broken(f"{whose} {_difference(dict(output), dict(right))}", "wrong-output")
        return state


def _difference(output: Mapping[str, str], expected: Mapping[str, str]) -> str:
    """Describe how an incorrect output differs from the expected one."""
    if output.keys() - expected.keys():
        return "has words of another job or task"
    if expected.keys() - output.keys():
        return "lacks words"
    return "has the right words with wrong results"


MONITORS: Final[tuple[Monitor, ...]] = (RightOutputs(),)
