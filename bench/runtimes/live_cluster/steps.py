"""Fills in the commands of a cluster for the targets of a fault.

A cluster has a command template for each *verb*, as in `pause = "docker pause {node}"`. A *step* is a filled-in command
with its undo command. Passwords in it are masked, because steps are stored on disk.
"""

import os
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

from splitbrain.nemesis.fault import Unit
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.running.engine import SHELL
from splitbrain.systems.running.recipes import CONTAINER, ENGINE, UNDO, filled, names_link

from ...definition.probe import Probe
from ...definition.test import Test
from .plan import VERBS, families_of, is_built_in
from .shell import missing_program
from .undo_log import UndoableCommand


def fault_steps(cluster: RunningCluster, unit: Unit) -> list[UndoableCommand]:
    """A step for each node that the fault hits, or for each direction of each link that it cuts."""
    verb = VERBS[unit.fault.family]
    # A template with a placeholder such as `{from}` runs once per cut link (`grudge`), and others once per target.
    links = unit.grudge if names_link(cluster.commands[verb]) else [("", node) for node in unit.chosen]
    steps = []
    for source, node in links:
        values: dict[str, object] = {}
        if address := cluster.nodes.get(source):
            values = {"from": source, "from_host": address.host, "from_port": address.port}
        target = f"{node} from {source}" if source else node
        steps.append(
            UndoableCommand(
                name=f"{verb} {target} (fault {unit.fault.unit})",
                node=node,
                command=_command(cluster, verb, node, values),
                undo=_command(cluster, UNDO[verb], node, values),
                directory=cluster.directory,
                silences=verb != "cut",  # A killed or paused node stops responding.
            )
        )
    return steps


def probe_step(probe: Probe) -> UndoableCommand:
    """The command of `splitbrain probe`, which runs in the user's directory."""
    undo = (*SHELL, probe.undo) if probe.undo else ()
    return UndoableCommand(name="probe", node="", command=probe.command, undo=undo, directory=os.getcwd())


def log_step(cluster: RunningCluster, node: str, since: float) -> UndoableCommand:
    """The command that prints a node's log from a time on (seconds since 1970)."""
    times = {"since": f"{datetime.fromtimestamp(since, UTC):%Y-%m-%dT%H:%M:%SZ}", "since_epoch": int(since)}
    command = _command(cluster, "logs", node, times)
    return UndoableCommand(name=f"logs {node}", node=node, command=command, undo=(), directory=cluster.directory)


def missing_programs(cluster: RunningCluster, test: Test) -> Iterator[str]:
    """Yield an error message for each missing program that the test's commands need."""
    families = [family for family in families_of(test, cluster) if not is_built_in(family, cluster)]
    verbs = [verb for family in families for verb in (VERBS[family], UNDO[VERBS[family]])]
    commands = [(cluster.commands[verb], cluster.directory) for verb in verbs]
    if test.probe is not None:
        commands += [(cluster.unmasked(text), os.getcwd()) for text in (test.probe.command[0], test.probe.undo)]
    missing = {missing_program(text, directory): directory for text, directory in commands}
    for program, directory in missing.items():
        if program:
            where = f"an executable file in {directory}" if "/" in program else "on the PATH"
            yield f"{program} is not {where}"


def _command(cluster: RunningCluster, verb: str, node: str, extra_values: Mapping[str, object]) -> tuple[str, ...]:
    address = cluster.nodes[node]
    values = {"node": node, "host": address.host, "port": address.port, **extra_values}
    template = cluster.commands[verb]
    if placement := cluster.placements.get(node):  # The node's container, if it is known.
        # A `start` of the user's may make a new container under the same name.
        may_be_recreated = "start" in cluster.commands and CONTAINER not in cluster.commands["start"]
        values[CONTAINER] = placement.name if may_be_recreated else placement.id
        template = template.replace(f"{{{ENGINE}}}", placement.engine)
    text = filled(template, values)
    return (*SHELL, cluster.masked(text)) if text else ()
