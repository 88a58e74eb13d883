"""The world of programs that speak Maelstrom's protocol, as the runner drives it (bench/worlds/actions.py)."""

import os
import time
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path
from types import TracebackType

from ....errors import ContractError, UsageError
from ....nemesis.injector import LeverInjector
from ....nemesis.levers import Levers
from ....reports.record import Finding
from ....reports.server_record import ServerRecord
from ....support.interrupts import PRESSES
from ....support.units import SECOND
from ....systems.maelstrom import OPTIONS, nanoseconds
from ....systems.random_streams import derive, stream
from ....systems.system import Deployment, FaultModel
from ...definition.test import Test
from ..actions import Healed, Report, Reports
from ..base import BaseWorld
from ..crash import cause_of
from ..machine.launch import dying_with_us
from ..machine.supervisor import Supervisor
from ..machine.timers import Timers
from ..machine.workspace import Workspace, clean, start_of
from ..nodes.clock import MonotonicClock
from ..world import Trace, WorldRecord
from .clients import Answers
from .command import command_of, folders_of
from .node import Node
from .requests import Body, keys_in_messages
from .router import Router
from .services import NAMES, services
from .topology import TOPOLOGIES


class MaelstromWorld(BaseWorld[LeverInjector]):
    """Processes of a program on this machine, and clients c0, c1, …, with all messages between them, in real time.

    `model` bounds the faults. Nodes log to `logs`, a directory that exists, where they write to standard error;
    without it that is not kept. What is in their directories in the end is copied to `data`. What benches that were
    killed have left behind is removed first.

    To be used in a `with` statement, at whose end all processes have ended. Raises UsageError if there is no such
    program and ContractError if it breaks the protocol.
    """

    restart = 0

    def __init__(
        self,
        test: Test,
        deployment: Deployment,
        program: str,
        model: FaultModel,
        logs: Path | None = None,
        data: Path | None = None,
    ) -> None:
        if start_of(os.getpid()) is None:
            raise UsageError("programs are run on Linux only, with /proc")
        command = command_of(program, dict(test.binaries))
        clean()
        self._workspace = Workspace(data)
        self._clock = MonotonicClock(time.monotonic_ns())
        options = {name: values[0] for name, values in OPTIONS.items()} | dict(test.options)
        self._patience = nanoseconds(options["startup"])
        self._availability = options["availability"]
        self._names = tuple(deployment.servers)
        topology = TOPOLOGIES[options["topology"]](self._names)

        def setup(name: str) -> Sequence[Body]:
            init = {"type": "init", "node_id": name, "node_ids": list(self._names)}
            told = {"type": "topology", "topology": {one: list(others) for one, others in topology.items()}}
            return [init, told] if test.workload == "broadcast" else [init]

        self._nodes = {name: self._node(name, command, logs or self._workspace.path) for name in self._names}
        self._answers = Answers(test.workload)
        self._keys = keys_in_messages(test)
        self._reports = Reports()
        timers = Timers(self._clock)
        self._router = router = Router(
            self._nodes,
            test.clients,
            services({name: stream(test.seed, "service", name) for name in NAMES}),
            answers=self._answers,
            setup=setup,
            slowest=nanoseconds(options["latency"]),
            root=derive(test.seed, "network"),
            timers=timers,
            reports=self._reports,
            trace=logs is not None,
        )
        self._clients = tuple(router.clients.values())
        self._supervisor = Supervisor(self._nodes)
        levers = Levers(timers, self._supervisor, router.links, resources=self._supervisor)
        self._injector = router.injector = LeverInjector(
            levers,
            self._reports,
            groups=deployment.groups,
            clients=tuple(router.clients),
            model=model,
            seed=test.seed,
            beyond_tolerance=test.beyond_tolerance,
        )
        self._healing = False
        self._silent: tuple[str, ...] = ()

    def __enter__(self) -> "MaelstromWorld":
        try:
            for name in self._nodes:
                self._supervisor.start(name)
            self._wait_until_ready()
            self._clock.origin = time.monotonic_ns()
            self._began = datetime.now()
            self._router.spoke = -1
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if error is None:
            logs = {name: node.log for name, node in self._nodes.items()}
            self._silent = tuple(self._router.silence.sentences(logs))
        self.close()

    @property
    def now(self) -> int:
        return self._clock.now

    def _heal(self) -> None:
        self._look_for_silence()
        super()._heal()
        self._healing = True

    def advance(self, until: int | None) -> list[Report]:
        """Let time pass, to `until` at most (nanoseconds), and stop at the first event that is to be reported.

        Returns its reports, or [] if there are none up to `until`. Raises ContractError for what is no message.
        """
        if self._healing and not self._reports:
            self._wait_until_ready()
            self._healing = False
            self._reports.append(Healed())
        self._router.wait(until)
        return self._reports.take()

    def record(self) -> WorldRecord:
        """The trace has the messages in the order in which they were delivered, dropped or kept back."""
        asked, messages = self._answers.servers, self._router.trace or ()
        return WorldRecord(
            effects=self.effects,
            facts=self._facts(),
            warnings=(*self._answers.warnings.values(), *self._silent),
            servers=ServerRecord(names=tuple(sorted(set(asked.values()))), asked=asked, roles=(), logs=()),
            trace=Trace(events=lambda: messages, keys=self._keys),
        )

    def _facts(self) -> tuple[tuple[str, str], ...]:
        """When it began, how many messages there were, how many operations were ok, and how soon all knew."""
        router, answers = self._router, self._answers
        each = router.between / answers.invoked if answers.invoked else 0.0
        everywhere = answers.everywhere.sentence if answers.everywhere else ""
        return (
            (
                "messages",
                f"{router.sent:,}, {router.between:,} of them between nodes: {each:.2f} for each operation",
            ),
            (
                "began",
                f"{self._began:%Y-%m-%d %H:%M:%S.%f}"[:-3] + ", which is 0 s here, by the clock that nodes log by",
            ),
            ("answered", f"{answers.ok:,} of {answers.invoked:,} operations ok: {answers.available:.2%}"),
            *((("spread", everywhere),) if everywhere else ()),
        )

    def findings(self) -> tuple[Finding, ...]:
        """A finding if fewer operations were ok than the option `availability` asks for."""
        wanted = 1.0 if self._availability == "total" else float(self._availability)
        if self._answers.available >= wanted:
            return ()
        missing = f"{self._answers.ok:,} of {self._answers.invoked:,} operations were ok, not {wanted:.2%}"
        return (Finding(monitor="availability", sentence=missing, node="the clients", time=self.now),)

    @PRESSES.held()
    def close(self) -> None:
        """End all processes, and remove what was on disk. Nothing happens the second time."""
        self._supervisor.close()
        for node in self._nodes.values():
            node.kill()
        self._workspace.close()

    def _look_for_silence(self) -> None:
        """Partitions are moot where no node had anything to say to another one from the first of them on."""
        cuts = [effect for effect in self._injector.effects.values() if effect.family == "partition"]
        silent = all(self._router.spoke < (cut.started or 0) for cut in cuts)
        for cut in cuts:
            cut.moot = silent

    def _node(self, name: str, command: Sequence[str], logs: Path) -> Node:
        directory = self._workspace.path / name
        directory.mkdir()
        for folder in folders_of(command):
            (directory / folder.name).symlink_to(folder)
        return Node(name, (*dying_with_us(), *command), directory, f"{directory}/", logs / f"{name}.log", self._started)

    def _started(self, node: Node, pid: int) -> None:
        self._workspace.own(pid)
        self._router.welcome(node)

    def _wait_until_ready(self) -> None:
        """Carry messages until all nodes are set up."""
        end = self.now + self._patience
        while waiting := [node for node in self._nodes.values() if node.up and not node.ready]:
            if self.now > end:
                node = waiting[0]
                raise ContractError(
                    f"{node.name} has not answered {node.missing} within "
                    f"{self._patience / SECOND:g} s (-o startup=TIME gives it longer): {cause_of(node.log)}"
                )
            self._router.step(end)
