"""Programs that speak Maelstrom's protocol as ordinary processes, in real time."""

import os
import select
import time
from datetime import datetime
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.nemesis.cluster.primitives import FaultPrimitives
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.limits import LogLimitError

from ..assertions.collector import Collector
from ..kind import RuntimeConfig
from ..nodes.clock import MonotonicClock
from ..processes.launch import die_with_parent_prefix
from ..processes.log_limit import LogLimit
from ..processes.supervisor import Supervisor
from ..processes.timers import Timers
from ..processes.workspace import start_time_of
from ..runtime import RuntimeRecord
from .node import Node
from .process_node import ProcessNode
from .runtime import MaelstromRuntime

MAX_POLL_SECONDS: Final = 0.1
"""The maximum poll timeout in seconds. It bounds the time to detect a failed node whose output stays open."""


class RealTimeMaelstromRuntime(MaelstromRuntime):
    """Each node is a process of this machine. Time begins when all are ready."""

    def __init__(self, config: RuntimeConfig) -> None:
        if start_time_of(os.getpid()) is None:
            raise UsageError("running Maelstrom programs requires Linux with /proc")
        super().__init__(config)
        self._clock = MonotonicClock(time.monotonic_ns())
        self._timers = Timers(self._clock)
        self._assertions = Collector(time.monotonic_ns)
        self._processes = {name: self._new_node(name) for name in config.deployment.servers}
        self._supervisor = Supervisor(self._processes)
        self._create_router(self._processes, self._timers)
        self._create_injector(
            FaultPrimitives(self._timers, self._supervisor, self._router.links, resources=self._supervisor)
        )
        self._watch_logs(time.monotonic_ns, is_simulated=False)
        self._log_errors: list[LogLimitError] = []
        self._log_limit = LogLimit({name: node.log for name, node in self._processes.items()}, self._log_errors.append)

    @INTERRUPTS.deferred()
    def close(self) -> None:
        self._supervisor.close()
        for node in self._processes.values():
            node.kill()
        self._log_limit.close()
        self._workspace.close()

    def record(self) -> RuntimeRecord:
        return self._assertions.added_to(super().record(), self.now, self._clock.origin)

    def _new_node(self, name: str) -> ProcessNode:
        command = (*die_with_parent_prefix(), *self._command)
        deliver = self._assertions.deliver_from(name)
        return ProcessNode(name, command, self._create_directory(name), self._log(name), self._started, deliver)

    def _start(self) -> None:
        for name in self._processes:
            self._supervisor.start(name)
        self._wait_until_ready()
        self._clock.origin = time.monotonic_ns()
        self._began = datetime.now()

    def _started(self, node: Node, pid: int) -> None:
        self._workspace.register_process(pid)
        self._router.begin_setup(node)

    def _step(self, until: int | None) -> bool:
        """Run the due timers, then wait for I/O once. Return False once the time `until` has passed."""
        if self._log_errors:
            raise self._log_errors[0]
        while self._timers.run_next():
            if self._reports:  # There are events for the runner.
                return True
        left = self._timers.seconds_left(until)
        up = [node for node in self._processes.values() if node.up]
        writing = [node.stdin_fd for node in up if node.unwritten]
        timeout = MAX_POLL_SECONDS if left is None else min(left, MAX_POLL_SECONDS)
        readable, writable, _ = select.select([node.stdout_fd for node in up], writing, [], timeout)
        for node in up:
            node.assertions.poll()
            if node.up and node.stdin_fd in writable:  # Routing an earlier node's output may have killed this one.
                node.flush()
            if node.up and node.stdout_fd in readable:
                self._read_output(node)
            elif node.up and node.has_failed() and not select.select([node.stdout_fd], [], [], 0)[0]:
                # It has exited and all its output has been read, but a child keeps the pipe open.
                self._router.report_crash(node, node.wait_for_exit_code())
        return until is None or self.now < until

    def _read_output(self, node: ProcessNode) -> None:
        lines = node.read()
        if lines is None:
            self._router.report_crash(node, node.wait_for_exit_code())
        else:
            self._router.route_output(node, lines)

    def _start_date(self) -> str:
        return f"{self._began:%Y-%m-%d %H:%M:%S.%f}"[:-3]  # in milliseconds
