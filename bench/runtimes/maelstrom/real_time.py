"""Programs that speak Maelstrom's protocol as ordinary processes, in real time."""

import os
import select
import time
from datetime import datetime
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.nemesis.injection.primitives import FaultPrimitives
from splitbrain.support.interrupts import INTERRUPTS

from ..assertions.collector import Collector
from ..kind import RuntimeConfig
from ..nodes.clock import MonotonicClock
from ..processes.launch import dying_with_us
from ..processes.supervisor import Supervisor
from ..processes.timers import Timers
from ..processes.workspace import start_of
from ..runtime import RuntimeRecord
from .node import Node
from .process_node import ProcessNode
from .runtime import MaelstromRuntime

LONGEST: Final = 0.1
"""The maximum poll timeout in seconds. It bounds the time to detect a failed node whose output stays open."""


class RealTimeWorld(MaelstromRuntime):
    """Each node is a process of this machine. Time begins when all are ready."""

    def __init__(self, setting: RuntimeConfig) -> None:
        if start_of(os.getpid()) is None:
            raise UsageError("running Maelstrom programs requires Linux with /proc")
        super().__init__(setting)
        self._clock = MonotonicClock(time.monotonic_ns())
        self._timers = Timers(self._clock)
        self._assertions = Collector(time.monotonic_ns)
        self._processes = {name: self._node(name) for name in setting.deployment.servers}
        self._supervisor = Supervisor(self._processes)
        self._connect(self._processes, self._timers)
        self._offer(FaultPrimitives(self._timers, self._supervisor, self._router.links, resources=self._supervisor))

    @INTERRUPTS.held()
    def close(self) -> None:
        self._supervisor.close()
        for node in self._processes.values():
            node.kill()
        self._workspace.close()

    def record(self) -> RuntimeRecord:
        return self._assertions.added_to(super().record(), self.now, self._clock.origin)

    def _node(self, name: str) -> ProcessNode:
        command = (*dying_with_us(), *self._command)
        deliver = self._assertions.deliver_from(name)
        return ProcessNode(name, command, self._directory(name), self._log(name), self._started, deliver)

    def _start(self) -> None:
        for name in self._processes:
            self._supervisor.start(name)
        self._wait_until_ready()
        self._clock.origin = time.monotonic_ns()
        self._began = datetime.now()

    def _started(self, node: Node, pid: int) -> None:
        self._workspace.own(pid)
        self._router.welcome(node)

    def _step(self, until: int | None) -> bool:
        while self._timers.run_next():
            if self._reports:
                return True
        left = self._timers.seconds_left(until)
        up = [node for node in self._processes.values() if node.up]
        writing = [node.writes for node in up if node.unwritten]
        timeout = LONGEST if left is None else min(left, LONGEST)
        readable, writable, _ = select.select([node.reads for node in up], writing, [], timeout)
        for node in up:
            node.assertions.look()
            if node.up and node.writes in writable:
                node.flush()
            if node.up and node.reads in readable:
                self._hear(node)
            elif node.up and node.has_failed() and not select.select([node.reads], [], [], 0)[0]:
                self._router.crashed(node, node.code())
        return until is None or self.now < until

    def _hear(self, node: ProcessNode) -> None:
        lines = node.read()
        if lines is None:
            self._router.crashed(node, node.code())
        else:
            self._router.hear(node, lines)

    def _beginning(self) -> str:
        return f"{self._began:%Y-%m-%d %H:%M:%S.%f}"[:-3]
