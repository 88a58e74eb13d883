"""Builds the commands that cut and delay links between containers, inside each server's network namespace.

To cut the link from db1 to db2, a command adds an nftables table at db2 that drops the packets from db1's addresses.
Its undo command deletes the table. A delay adds such a table too, after starting delay_line.py, which resends the
dropped packets later. Each pair of commands is a *step*, which the guardian (cleanup_process.py) runs.

Each step has two forms. Root enters the namespace with `nsenter`. For other users, `nsenter()` returns an empty prefix,
so the command runs in a *helper* container that shares the namespace and stays until the run ends.
"""

import shlex
import sys
import threading
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Unit
from splitbrain.support.units import SECOND
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.running.engine import SHELL, Container, Engine

from ..cleanup_client import GuardianClient
from ..undo_log import UndoableCommand
from . import delay_line
from .helper_image import PYTHON_OPTIONS, helper_image, system_program
from .namespaces import helper_options, namespace, nsenter
from .rules import drop_table, minority_nodes, removal

IDLE_SCRIPT: Final = "import signal; signal.pause()"


class ContainerLinks:
    """The links of a cluster in containers, for the run with this name. Methods raise UsageError."""

    def __init__(self, cluster: RunningCluster, run: str, guardian: GuardianClient) -> None:
        assert cluster.containers is not None
        self._containers = cluster.containers
        self._run_name = run
        self._guardian = guardian
        self._engine = Engine(cluster.containers.engine)
        self._image = ""
        self._helpers: set[str] = set()
        self._lock = threading.Lock()

    def require(self, families: Sequence[Family]) -> None:
        """Check that these faults can be injected, by running and undoing steps that match no real traffic."""
        servers = {
            node: server for node, server in self._running_containers().items() if node in self._containers.servers
        }
        try:
            self._start_helpers(servers)
            steps = [
                self._rules_step(node, server, self._run_name, drop_table(self._run_name, ()))
                for node, server in servers.items()
            ]
            if "packets.delay" in families:
                steps += [
                    # No delay or jitter, and a source address that is reserved for documentation.
                    self._delay_step(node, server, self._run_name, ("0", "0", "192.0.2.0"))
                    for node, server in servers.items()
                ]
            self._execute(steps)
            self._guardian.request("undo", steps).result()
        except UsageError as error:
            raise UsageError(
                f"{' and '.join(families)} cannot be injected (choose others with --faults): {error}"
            ) from None

    def steps(self, unit: Unit) -> list[UndoableCommand]:
        """Return the steps of a partition or a delay. One command cuts all the affected links of a node.

        A server on the minority side is also cut off from auxiliary containers, such as Patroni's etcd. Proxies and
        clients still reach it.
        """
        running = self._running_containers()
        fault = unit.fault
        table = f"{self._run_name}_{fault.unit}"
        is_cut = fault.family == "partition"
        minority = minority_nodes(unit, list(self._containers.servers)) if is_cut else ()
        # Other containers that have client ports may be proxies.
        auxiliaries = [name for name, member in self._containers.others.items() if not member.ports]
        # `grudge` lists the fault's links as (source, destination). The steps run at the destinations.
        targets = {node: running[node] for _, node in unit.grudge if node in running}
        self._start_helpers(targets)

        def addresses(names: Iterable[str]) -> list[str]:
            return [address for name in names if name in running for address in running[name].addresses]

        def steps_at(node: str, container: Container) -> Iterator[UndoableCommand]:
            cut_auxiliaries = addresses(auxiliaries) if node in minority else []
            sources = addresses(source for source, destination in unit.grudge if destination == node) + cut_auxiliaries
            if sources and not is_cut:
                yield self._delay_step(
                    node, container, table, (f"{fault.delay / SECOND}", f"{fault.jitter / SECOND}", *sources)
                )
            if sources:
                yield self._rules_step(
                    node, container, table, drop_table(table, sources, cut_auxiliaries, delayed=not is_cut)
                )

        return [step for node, container in targets.items() for step in steps_at(node, container)]

    def _running_containers(self) -> dict[str, Container]:
        members = self._containers.servers | self._containers.others
        containers = self._engine.inspect(member.name for member in members.values())
        running = {container.name: container for container in containers if container.runs}
        return {node: running[member.name] for node, member in members.items() if member.name in running}

    def _rules_step(self, node: str, container: Container, table: str, rules: str) -> UndoableCommand:
        if nsenter_prefix := nsenter(container):
            nft = (*nsenter_prefix, system_program("nft"))
            undo = self._unless_gone(container, (*nft, removal(table)))
        else:
            nft = self._docker("exec", self._helper_name(container), "nft")
            remove_in_new_helper = self._docker(
                "run", "--rm", *helper_options(container), "--entrypoint=nft", self._image, removal(table)
            )
            list_container = self._docker("ps", "--quiet", f"--filter=id={container.id}")
            # The rules outlive the helper. If `exec` fails and the server still runs, remove them in a new helper.
            undo = f"{shlex.join((*nft, removal(table)))} || {{ {_if_listed(list_container, remove_in_new_helper)}; }}"
        return _step(f"rules {table}", node, shlex.join((*nft, rules)), undo)

    def _delay_step(self, node: str, container: Container, table: str, arguments: Sequence[str]) -> UndoableCommand:
        """Return the step that starts delay_line.py with (delay, jitter, *sources). Without arguments, it stops."""
        if nsenter_prefix := nsenter(container):
            program = (*nsenter_prefix, sys.executable, *PYTHON_OPTIONS, delay_line.__file__, table)
            undo = self._unless_gone(container, program)
        else:  # A failed undo is harmless, because the process also ends with its helper.
            program = self._docker(
                "exec", self._helper_name(container), "python3", *PYTHON_OPTIONS, "/delay_line.py", table
            )
            undo = f"{shlex.join(program)} || true"
        return _step(f"delay {table}", node, shlex.join((*program, *arguments)), undo)

    def _start_helpers(self, servers: dict[str, Container]) -> None:
        with self._lock:
            needing_helper = {
                node: server
                for node, server in servers.items()
                if not nsenter(server) and self._helper_name(server) not in self._helpers
            }
            if needing_helper:
                self._image = self._image or helper_image(self._engine, with_nft=True)
                self._execute([self._helper_step(node, server) for node, server in needing_helper.items()])
                self._helpers.update(map(self._helper_name, needing_helper.values()))

    def _helper_step(self, node: str, container: Container) -> UndoableCommand:
        name = self._helper_name(container)
        program = ("--entrypoint=python3", self._image, *PYTHON_OPTIONS, "-c", IDLE_SCRIPT)
        start = self._docker("run", "--detach", f"--name={name}", *helper_options(container), *program)
        copy = self._docker("cp", delay_line.__file__, f"{name}:/")
        list_helper = self._docker("ps", "--all", "--quiet", f"--filter=name={name}")
        undo = _if_listed(list_helper, self._docker("rm", "--force", name))
        return _step("helper", node, f"{shlex.join(start)} && {shlex.join(copy)}", undo)

    def _helper_name(self, container: Container) -> str:
        """The name of its helper. After each start a container has a new namespace, and needs a new helper."""
        return f"{self._run_name}_{container.id}_{container.described['State']['Pid']}"

    def _unless_gone(self, container: Container, command: Sequence[str]) -> str:
        """Return a shell script that runs the command unless the container's namespace is gone.

        A namespace that we cannot see may still exist, so the engine must confirm that the process has exited.
        """
        list_container = shlex.join(self._docker("ps", "--quiet", f"--filter=id={container.id}"))
        print_pid = shlex.join(self._docker("inspect", "--format={{.State.Pid}}", container.id))
        old_pid = container.described["State"]["Pid"]
        # Succeeds if the container is not running, or has restarted with another pid.
        has_ended = (
            f'id=$({list_container}) && {{ [ -z "$id" ] || {{ pid=$({print_pid}) && [ "$pid" != {old_pid} ]; }}; }}'
        )
        return f"if [ -e {shlex.quote(namespace(container))} ]; then {shlex.join(command)}; else {has_ended}; fi"

    def _docker(self, *words: str) -> tuple[str, ...]:
        return (*self._engine.command, *words)

    def _execute(self, steps: Sequence[UndoableCommand]) -> None:
        if problems := self._guardian.request("begin", steps).result().problems:
            raise UsageError(problems[0])


def _step(name: str, node: str, command: str, undo: str) -> UndoableCommand:
    return UndoableCommand(
        name=f"{name} at {node}", node=node, command=(*SHELL, command), undo=(*SHELL, undo), directory="/"
    )


def _if_listed(listing: Sequence[str], command: Sequence[str]) -> str:
    """Return a shell script that runs `command` if `listing` prints a container, and fails if `listing` fails."""
    return f'id=$({shlex.join(listing)}) && {{ [ -z "$id" ] || {shlex.join(command)}; }}'
