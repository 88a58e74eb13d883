"""The base runtime for programs that speak Maelstrom's protocol. See ../actions.py for its interface."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Self

from splitbrain.errors import ContractError
from splitbrain.nemesis.cluster.primitives import FaultPrimitives, Time
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.nemesis.injection.moments import Moments
from splitbrain.reports.model.record import Finding
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.support.units import SECOND
from splitbrain.systems.log_patterns import patterns_in_options
from splitbrain.systems.maelstrom import OPTIONS, nanoseconds
from splitbrain.systems.random_streams import derive, stream

from ..actions import Crashed, Healed, RuntimeEvent, RuntimeEventQueue
from ..activity import Activity
from ..assertions.collector import Collector
from ..base import BaseRuntime
from ..crashes.crash import error_or_tail_of
from ..crashes.watcher import LogWatcher
from ..kind import RuntimeConfig
from ..processes.workspace import Workspace, clean
from ..runtime import RuntimeLog, RuntimeRecord
from .clients import ResponseTracker
from .command import command_of, folders_of
from .node import Node
from .requests import Body, keys_in_messages
from .router import Router
from .services import NAMES, services
from .topology import TOPOLOGIES


class MaelstromRuntime(BaseRuntime[FaultInjector], ABC):
    """Connects a program's nodes and the clients c0, c1, … through a router. A subclass runs the nodes.

    Each node's standard error goes to its log. Leftovers of killed Splitbrain processes are removed first.

    Use it as a context manager, which ends all processes on exit. Raises UsageError if the program does not exist, and
    ContractError if it violates the protocol.
    """

    restart = 0
    """The time that a node takes to restart. 0 means unknown."""
    _assertions: Collector
    """Collects the assertions that the programs write. A subclass sets it."""
    _log_watcher: LogWatcher

    def __init__(self, config: RuntimeConfig) -> None:
        self._config = config
        self._command = command_of(config.system.program, dict(config.test.binaries))
        clean()
        self._workspace = Workspace(config.data)
        self._healing = False
        """Whether the faults have ended, but `advance` has yet to wait for the restarted nodes and report `Healed`."""
        self._unresponsive_warnings: tuple[str, ...] = ()

    @abstractmethod
    def close(self) -> None:
        """End all processes and remove the workspace. This is idempotent."""

    @abstractmethod
    def _start(self) -> None:
        """Start the nodes, and wait until they are ready."""

    @abstractmethod
    def _step(self, until: int | None) -> bool:
        """Process the next event, waiting no later than `until`. Return False if nothing more happens before then."""

    @abstractmethod
    def _start_date(self) -> str:
        """Return the date and time on the nodes' clocks at time 0."""

    def _create_router(self, nodes: Mapping[str, Node], timers: Time) -> None:
        """Make the clients, the services and the router."""
        test = self._config.test
        # The first value of each option is its default.
        self._options = options = {name: values[0] for name, values in OPTIONS.items()} | dict(test.options)
        self._startup_timeout_ns = nanoseconds(options["startup"])
        self._availability = options["availability"]
        self._names = tuple(nodes)
        topology = TOPOLOGIES[options["topology"]](self._names)

        def setup(name: str) -> Sequence[Body]:
            init = {"type": "init", "node_id": name, "node_ids": list(self._names)}
            topology_body = {"type": "topology", "topology": {one: list(others) for one, others in topology.items()}}
            return [init, topology_body] if test.workload == "broadcast" else [init]

        self._nodes = nodes
        self._responses = ResponseTracker(test.workload)
        self._keys = keys_in_messages(test)
        self._reports = RuntimeEventQueue()
        self._router = router = Router(
            self._nodes,
            test.clients,
            services({name: stream(test.seed, "service", name) for name in NAMES}),
            responses=self._responses,
            setup=setup,
            slowest=nanoseconds(options["latency"]),
            seed=derive(test.seed, "network"),
            timers=timers,
            reports=self._reports,
            trace=self._config.logs is not None,
        )
        self._clients = tuple(router.clients.values())

    def _create_injector(self, primitives: FaultPrimitives) -> None:
        config = self._config
        self._injector = self._router.injector = FaultInjector(
            primitives,
            self._reports,
            groups=config.deployment.groups,
            clients=tuple(self._router.clients),
            model=config.system.fault_model,
            seed=config.test.seed,
            beyond_tolerance=config.test.beyond_tolerance,
        )

    def _watch_logs(self, now: Callable[[], int], *, is_simulated: bool) -> None:
        test = self._config.test
        self._log_watcher = LogWatcher(
            now, self._injector.exit_ignore_reason, self._injector.effects.values, is_simulated=is_simulated
        )
        patterns = patterns_in_options(test.options)
        for node in self._nodes.values():
            self._log_watcher.watch(node, patterns, self._workspace.path / node.name)

    def __enter__(self) -> Self:
        try:
            self._start()
            self._router.last_peer_message_at = -1  # Messages during setup do not count.
        except BaseException as error:
            self.close()
            self._note_failed_assertion(error)
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if error is None:
            logs = {name: node.log for name, node in self._nodes.items()}
            self._unresponsive_warnings = tuple(self._router.unresponsive_nodes.warnings(logs))
        self.close()
        self._note_failed_assertion(error)

    @property
    def now(self) -> int:
        return self._router.now

    def _listen(self, moments: Moments) -> None:
        moments.servers = self._nodes
        self._router.moments = moments

    def _heal(self) -> None:
        self._flag_unused_partitions()
        super()._heal()
        self._healing = True
        model = self._config.system.fault_model
        if model.liveness is not None:
            has_leader = model.failover != 0
            for client in self._router.clients.values():
                client.persist(alternatives=self._names if has_leader else ())

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        """Run until there are events to report, or until the time `until` (nanoseconds), and return those events.

        Raises ContractError if a node writes an invalid message.
        """
        if self._healing and not self._reports:
            self._wait_until_ready()
            self._healing = False
            self._reports.append(Healed())
        while not self._reports and self._step(until):
            pass
        events = self._reports.take()
        return [*self._log_watcher.settled(events), *events]

    def last_crashes(self) -> list[Crashed]:
        return self._log_watcher.remaining()

    def activity(self) -> Activity:
        return self._router.activity()

    def record(self) -> RuntimeRecord:
        """Return the run's record. Its trace lists messages in the order they were delivered, dropped or held."""
        responders = self._responses.servers
        messages = self._router.trace or ()
        return RuntimeRecord(
            effects=self.effects,
            facts=self._facts(),
            warnings=(*self._responses.warnings.values(), *self._unresponsive_warnings, *self._log_watcher.warnings()),
            ignored_errors=self._log_watcher.ignored_errors,
            logs=self._workspace.logs,
            servers=ServerRecord(names=tuple(sorted(set(responders.values()))), asked=responders, roles=(), logs=()),
            trace=RuntimeLog(events=lambda: messages, keys=self._keys),
        )

    def _facts(self) -> tuple[tuple[str, str], ...]:
        """Summarize the message counts, start time, success rate and propagation latency."""
        router = self._router
        responses = self._responses
        per_op = router.sent_between_nodes / responses.invoked if responses.invoked else 0.0
        facts = [
            (
                "messages",
                f"{router.sent:,}, {router.sent_between_nodes:,} of them between nodes: {per_op:.2f} per operation",
            ),
            ("began", f"{self._start_date()} on the nodes' clocks, shown here as 0 s"),
            ("answered", f"{responses.ok:,} of {responses.invoked:,} operations ok: {responses.success_rate:.2%}"),
        ]
        if responses.propagation and (propagation := responses.propagation.summary):
            facts.append(("spread", propagation))
        return tuple(facts)

    def findings(self) -> tuple[Finding, ...]:
        """Report a violation if fewer operations succeeded than the `availability` option requires."""
        required = 1.0 if self._availability == "total" else float(self._availability)
        if self._responses.success_rate >= required:
            return ()
        message = f"{self._responses.ok:,} of {self._responses.invoked:,} operations were ok, not {required:.2%}"
        return (Finding(monitor="availability", sentence=message, node="the clients", time=self.now),)

    def _flag_unused_partitions(self) -> None:
        """Mark all partitions as moot if no node has sent a message to another since the first one began."""
        # Faults that affect no message normally make a run inconclusive. *Moot* ones do not: nodes that never talk to
        # each other, as in the echo workload, leave nothing to cut.
        cuts = [effect for effect in self._injector.effects.values() if effect.family == "partition"]
        silent = all(self._router.last_peer_message_at < (cut.started or 0) for cut in cuts)
        for cut in cuts:
            cut.moot = silent

    def _create_directory(self, name: str) -> Path:
        """Make the working directory of a node."""
        directory = self._workspace.path / name
        directory.mkdir()
        for folder in folders_of(self._command):  # Keep bare arguments valid, such as `app` in `python -m app`.
            (directory / folder.name).symlink_to(folder)
        return directory

    def _log(self, name: str) -> Path:
        return (self._config.logs or self._workspace.path) / f"{name}.log"

    def _wait_until_ready(self) -> None:
        """Route messages until all running nodes are set up."""
        end = self.now + self._startup_timeout_ns
        while waiting := [node for node in self._nodes.values() if node.up and not node.ready]:
            if self.now >= end:
                node = waiting[0]
                seconds = self._startup_timeout_ns / SECOND
                raise ContractError(
                    f"{node.name} did not respond to {node.pending_setup_type} within {seconds:g} s (raise the "
                    f"limit with -o startup=TIME): {error_or_tail_of(node.log)}"
                )
            self._step(end)
