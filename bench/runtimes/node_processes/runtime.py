"""Performs the runner's actions (bench/runtimes/actions.py) on Python nodes, in real time.

This module starts and stops the nodes, and runs the event loop during `advance`. The `Coordinator` talks to the nodes.
Its `standstill` freezes all servers and awaits their replies, so an empty `with` block is a barrier.
"""

import asyncio
import os
import secrets
import signal
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import FrameType, TracebackType
from typing import Any

from splitbrain.errors import ContractError, UsageError
from splitbrain.nemesis.cluster.primitives import FaultPrimitives
from splitbrain.nemesis.faults.admin import ADMIN
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.reports.model.record import Finding
from splitbrain.reports.model.server_record import ServerRecord, role_spans
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.units import SECOND
from splitbrain.systems.codec import Codec
from splitbrain.systems.node import Node
from splitbrain.systems.random_streams import derive
from splitbrain.systems.system import Deployment, FaultModel

from ...definition.test import Test
from ..actions import Action, Arm, Healed, RuntimeEvent, RuntimeEventQueue
from ..base import BaseRuntime
from ..nodes.clock import MonotonicClock
from ..nodes.host import Host
from ..processes.log_limit import LogLimit
from ..processes.workspace import start_time_of
from ..runtime import RuntimeRecord
from .boot import Boot, codec_of
from .client import Client
from .coordinator import Coordinator
from .machines import Machines, Process, ThisMachine
from .memory import UNREADABLE_MEMORY_WARNING, reader_of, reads_memory, without_memory_callbacks
from .node import LinkGuarantees, LocalNode
from .server import Server

STARTUP_TIMEOUT_SECONDS = 120.0
"""The servers' startup timeout, in seconds, as for databases. On a busy machine, Python can take 30 s to start."""
TIMER_RESOLUTION_SECONDS = 0.001
"""The resolution of the event loop's timers, in seconds. Shorter waits use polling."""


class LocalRuntime(BaseRuntime[FaultInjector]):
    """Runs a deployment in real time: servers in separate processes, and clients c0, c1, … in this process.

    `model` limits the faults. Server logs are kept only if `logs`, an existing directory, is passed. Packets are
    written to `capture` if the network supports that. `machines` takes the names of the servers and of the other nodes,
    and returns where the servers run; the default is this machine.

    Use it as a context manager, which ends all processes on exit. `perform` and `advance` raise ContractError if a
    handler violates the node contract, or a server exits unexpectedly.
    """

    def __init__(
        self,
        test: Test,
        deployment: Deployment,
        model: FaultModel,
        logs: Path | None = None,
        capture: Path | None = None,
        machines: Callable[[Sequence[str], Sequence[str]], Machines] | None = None,
    ) -> None:
        if start_time_of(os.getpid()) is None:
            raise UsageError("real mode needs Linux with /proc: use --mode simulated")
        if test.system.startswith("__main__:"):
            raise UsageError(
                f"{test.system}: server processes must be able to import the system: define it in a module"
            )

        self._clock = MonotonicClock(time.monotonic_ns())
        self._test = test
        self._deployment = deployment
        self._link_guarantees = LinkGuarantees(derive(test.seed, "network"), model.fifo, model.reliable)
        threads = tuple(f"c{thread}" for thread in range(test.clients))
        servers = tuple(deployment.servers)
        others = threads if deployment.admin is None else (*threads, ADMIN)
        new_machines = machines or (lambda servers, others: ThisMachine((*servers, *others), test, logs, capture))
        self._machines = new_machines(servers, others)
        self._loop = asyncio.new_event_loop()
        self._secret = secrets.token_bytes(32)
        # A fault model may inspect the servers' memory, or an `excerpt` of it, to decide whether a kill is allowed.
        read = reader_of(model, is_remote=self._machines.is_remote)
        self._is_memory_unreadable = read is None and reads_memory(model)
        # The server processes have already applied `excerpt`.
        model = without_memory_callbacks(model) if self._is_memory_unreadable else replace(model, excerpt=None)
        address, log = self._machines.network.address, self._machines.log
        self._servers = {name: Server(name, address(name), log(name), read, self._spawn) for name in servers}
        self._in_process_nodes = {name: Client(name, address(name)) for name in others}
        """The nodes in this process: the clients of the runner's threads, and the one for administrative operations."""
        self._clients: Sequence[Client] = [self._in_process_nodes[name] for name in threads]
        self._reports = RuntimeEventQueue()
        self._coordinator = coordinator = Coordinator(
            self._servers,
            self._in_process_nodes,
            self._reports,
            self._clock,
            self._loop,
            self._machines,
            memory=read is not None,
        )
        primitives = FaultPrimitives(
            time=coordinator,
            servers=coordinator,
            links=coordinator.links,
            clocks=coordinator,
            resources=coordinator,
            admin=self._in_process_nodes.get(ADMIN),
        )
        self._injector = coordinator.injector = FaultInjector(
            primitives,
            self._reports,
            groups=deployment.groups,
            clients=others,
            model=model,
            seed=test.seed,
            beyond_tolerance=test.beyond_tolerance,
        )
        self._healing = False
        self._interrupted = False
        self._is_waiting = False
        self._previous_sigint_handler: Any = None
        self._startup_duration = 0
        self._end_time = 0
        self._log_limit = LogLimit(
            {name: log(name) for name in servers},
            lambda error: self._loop.call_soon_threadsafe(coordinator.fail, error),
        )

    def __enter__(self) -> LocalRuntime:
        if threading.current_thread() is threading.main_thread():
            self._previous_sigint_handler = signal.signal(signal.SIGINT, self._interrupt)
        try:
            self._start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    @property
    def now(self) -> int:
        return self._clock.now

    def perform(self, action: Action) -> None:
        """Perform an action now. The next `advance` returns any resulting events."""
        super().perform(action)
        self._coordinator.refresh_watch()
        if isinstance(action, Arm):
            with self._coordinator.standstill():
                pass  # Ensures that every node watches for the trigger before anything else happens.

    def _heal(self) -> None:
        super()._heal()
        self._healing = True

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        """Run until there are events to report, and return them. Return [] at the time `until` (nanoseconds)."""
        coordinator = self._coordinator
        if not self._reports and coordinator.error is None and not self._report_if_healed():
            self._run(until)
            self._report_if_healed()
        if coordinator.error is not None:
            raise coordinator.error
        if self._interrupted:
            raise KeyboardInterrupt
        return self._reports.take()

    @property
    def restart(self) -> int:
        """The expected restart time in nanoseconds: as long as the first start of all servers took."""
        return self._startup_duration

    def findings(self) -> tuple[Finding, ...]:
        """Return no findings, because Splitbrain does not inspect the state of server processes."""
        return ()

    def record(self) -> RuntimeRecord:
        """Return the run's record. It has only the clients' logs, because servers write their own log files."""
        roles = role_spans(self._coordinator.roles, self._end_time)
        responders = self._coordinator.responders
        return RuntimeRecord(
            effects=self.effects,
            warnings=(UNREADABLE_MEMORY_WARNING,) if self._is_memory_unreadable else (),
            logs={client.name: client.local.host.lines for client in self._clients},
            servers=ServerRecord(names=tuple(self._deployment.servers), asked=responders, roles=roles, logs=()),
        )

    def pids(self) -> dict[str, int]:
        """Return the pid of each running local server."""
        return {name: server.pid for name, server in self._servers.items() if server.pid is not None}

    def close(self) -> None:
        """End all processes, close all connections, and remove what was on disk. Nothing happens the second time."""
        if self._loop.is_closed():
            return
        if self._previous_sigint_handler is not None:
            signal.signal(signal.SIGINT, self._previous_sigint_handler)
        self._end()

    @INTERRUPTS.deferred()
    def _end(self) -> None:
        self._end_time = self.now
        self._coordinator.close()
        for server in self._servers.values():
            server.kill()
        self._log_limit.close()
        for client in self._in_process_nodes.values():
            if hasattr(client, "local"):  # It is unset if the startup failed early.
                client.local.close()
        self._coordinator.closed = True
        self._run_once()  # Closing a connection takes one loop iteration, and ending its protocol takes another.
        self._run_once()
        self._loop.run_until_complete(self._loop.shutdown_default_executor())
        self._loop.close()
        self._machines.close()

    def _spawn(self, server: Server) -> tuple[Process, Boot]:
        return self._machines.spawn(server.name), Boot(
            parent=self._machines.parent_pid(server.name),
            system=self._test.system,
            servers=self._test.servers,
            bug=self._test.bug,
            options=self._test.options,
            name=server.name,
            address=self._machines.listen_address(server.name),
            epoch=server.epoch,
            seed=self._test.seed,
            links=self._link_guarantees,
            disk=self._machines.disk(server.name),
            killed_by=server.killed_by,
            secret=self._secret,
        )

    def _start(self) -> None:
        """Bring up the servers, then the clients. Time begins when all are there."""
        coordinator = self._coordinator
        self._loop.set_exception_handler(lambda _, context: coordinator.fail(_error_in(context)))
        codec = codec_of(self._deployment)
        clients = self._in_process_nodes.values()
        new_socket = self._machines.network.new_socket
        for client in clients:
            make = self._deployment.client if client.name != ADMIN else self._deployment.admin
            assert make is not None
            client.local = self._new_client_node(client.name, make, codec)
            client.port = self._loop.run_until_complete(
                client.local.listen(client.address, partial(new_socket, client.name), self._secret)
            )

        begun = time.monotonic_ns()
        for name in self._servers:
            coordinator.start(name)
        self._run(self.now + round(STARTUP_TIMEOUT_SECONDS * SECOND))
        self._startup_duration = time.monotonic_ns() - begun
        if self._interrupted:
            raise KeyboardInterrupt
        if not coordinator.all_started:
            raise coordinator.error or ContractError(f"the servers did not start within {STARTUP_TIMEOUT_SECONDS:g} s")

        for client in clients:
            client.local.set_peers(
                {
                    name: self._machines.network.route(client.name, name, (other.address, other.port))
                    for name, other in coordinator.nodes.items()
                }
            )
            client.local.start()
        with coordinator.standstill():
            pass  # so that every node has started before it is asked for anything

    def _new_client_node(self, name: str, make: Callable[[], Node], codec: Codec) -> LocalNode:
        coordinator = self._coordinator
        return LocalNode(
            Host(name, make, self._test.seed, self._clock, is_client=True),
            codec,
            self._link_guarantees,
            self._clock,
            self._loop,
            on_trigger=partial(coordinator.on_client_trigger, name),
            on_error=coordinator.fail,
            on_completion=coordinator.on_client_completion,
        )

    def _run(self, until: int | None) -> None:
        """Run the loop until something is to be reported or goes wrong, or that time has come."""
        loop = self._loop
        wait = None if until is None else (until - self.now) / SECOND
        if wait is not None and wait < TIMER_RESOLUTION_SECONDS:
            self._run_once()
            return
        timer = None if wait is None else loop.call_later(wait, loop.stop)
        self._is_waiting = True
        try:
            if not self._interrupted:
                loop.run_forever()
        finally:
            self._is_waiting = False
            if timer is not None:
                timer.cancel()

    def _interrupt(self, number: int, frame: FrameType | None) -> None:
        """Handle Ctrl-C: stop between two events the first time, and immediately the second time."""
        if not INTERRUPTS.is_new():  # A duplicate signal for the same key press.
            return
        if self._interrupted:
            raise KeyboardInterrupt
        self._interrupted = True
        if self._is_waiting:  # Otherwise the loop is running a short task, which must finish.
            self._loop.call_soon_threadsafe(self._coordinator.wake)

    def _run_once(self) -> None:
        """Run one iteration of the event loop, without waiting."""
        self._loop.call_soon(self._loop.stop)
        self._loop.run_forever()

    def _report_if_healed(self) -> bool:
        """Report that everything is healed, once every server is back."""
        if not (self._healing and self._coordinator.all_started):
            return False
        self._healing = False
        with self._coordinator.standstill():
            pass  # Collects the final fault counts.
        self._reports.append(Healed())
        return True


def _error_in(context: dict[str, object]) -> BaseException:
    error = context.get("exception")
    return error if isinstance(error, BaseException) else RuntimeError(str(context.get("message")))
