"""Splits a server's recorded execution into activities, so that source lines can be attributed to their cause.

An *activity* lasts from a wake-up until the server is idle again. It consists of *steps*, in each of which a *task* (a
thread or goroutine) executes lines, reads, sends or makes a file call. For example:

    activity A: task 1 reads a request, and sends it to a peer. The server becomes idle.
    activity B: task 2 reads the peer's reply. Task 1 executes more lines, responds, and polls for input.

The response shows that task 1 was still working on the request. So its lines in B are also added to `A.continued`, and
`B.handlers` maps the response to the task's earlier steps in both activities.

A task that waits for the disk, or that a fault suspends, stays in its activity. Any other wait ends that link.
"""

from collections.abc import Container, Iterable
from dataclasses import dataclass, field

from ....traffic.execution import Step


@dataclass(eq=False)
class Activity:
    """The steps of all tasks in one busy period of a server.

    Attributes:
        is_start: Whether the activity is the server's startup.
        is_cut_off: Whether the recording paused while one of its tasks was waiting for the disk.
        continued: The later steps of the tasks that went on to respond to its requests.
        handlers: For each response to an earlier request, the steps of its task since that request.
    """

    server: str
    time: int
    is_start: bool = False
    is_cut_off: bool = False
    steps: list[Step] = field(default_factory=list)
    reads: list[Step] = field(default_factory=list)
    continued: list[Step] = field(default_factory=list)
    handlers: dict[Step, list[Step]] = field(default_factory=dict)


def activities_of(server: str, steps: Iterable[Step], accepted: Container[int]) -> list[Activity]:
    """Group a server's steps. `accepted` are its incoming connections, on which it receives requests."""
    grouper = _Grouper(server, accepted)
    for step in steps:
        grouper.add(step)
    return grouper.activities


class _Grouper:
    def __init__(self, server: str, accepted: Container[int]) -> None:
        self.activities: list[Activity] = []
        self._server = server
        self._accepted = accepted
        self._current: Activity | None = None
        # By task: the activity that it resumes after a file call or a suspension.
        self._blocked: dict[int, Activity] = {}
        self._suspended: set[int] = set()
        self._histories: dict[int, list[tuple[Activity, Step]]] = {}
        """The steps of each task since it started or last looked for input."""

    def add(self, step: Step) -> None:
        match step.kind:
            case "idle":
                # A startup does not end before its first recorded step.
                is_loading = self._current is not None and self._current.is_start and not self._current.steps
                self._current = self._current if is_loading else None
            case "gap" | "start":  # The recording pauses, or the server restarts.
                self._interrupt(step)
            case "sleep":
                if step.task not in self._suspended:  # A goroutine is suspended by putting it to sleep.
                    self._blocked.pop(step.task, None)
            case "poll" | "exit":  # The task looks for more input, or ends.
                self._blocked.pop(step.task, None)
                history = self._histories.pop(step.task, [])
                # The history may be one request's work if it begins with a read, or if the task exits: net/rpc starts a
                # goroutine for each request.
                if history and (step.kind == "exit" or history[0][1].kind == "read"):
                    self._link_response(history)
            case _:
                self._add_work(step)

    def _interrupt(self, step: Step) -> None:
        for activity in self._blocked.values():
            activity.is_cut_off = step.kind == "gap"
        self._current = None
        self._blocked = {}
        self._histories = {}
        if step.kind == "start":
            self._begin(step).is_start = True

    def _add_work(self, step: Step) -> None:
        """Add the step to the activity in which its task blocked, or else to the current one. A read ends a startup."""
        activity = self._blocked.get(step.task) or self._current
        if activity is None or (activity.is_start and step.kind == "read"):
            activity = self._begin(step)
        activity.steps.append(step)
        self._histories.setdefault(step.task, []).append((activity, step))
        if step.kind == "suspend":
            self._suspended.add(step.task)
        else:
            self._suspended.discard(step.task)
        if step.kind == "read":
            activity.reads.append(step)
        elif step.kind in ("file", "suspend"):
            self._blocked[step.task] = activity

    def _begin(self, step: Step) -> Activity:
        self._current = Activity(self._server, step.time)
        self.activities.append(self._current)
        return self._current

    def _link_response(self, history: list[tuple[Activity, Step]]) -> None:
        """Fill `continued` and `handlers`, if the task responded in a later activity than that of its request."""
        request_activity, first_step = history[0]
        reads = [first_step] if first_step.kind == "read" else request_activity.reads
        request_connections = {read.connection for read in reads if read.connection in self._accepted}
        for index, (activity, step) in enumerate(history):
            if step.kind == "send" and step.connection in request_connections:
                if activity is not request_activity:
                    request_activity.continued += (
                        earlier for owner, earlier in history[:index] if owner is not request_activity
                    )
                    activity.handlers[step] = [earlier for _, earlier in history[:index]]
                return
