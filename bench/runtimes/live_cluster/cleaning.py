"""Restores a cluster after a run whose main and cleanup processes were both killed, or whose undo failed.

`splitbrain clean` calls this. The run's `UndoLog` lists the fault commands (*steps*) that are not undone yet. The
`Guardian` undoes them. It normally runs in the cleanup process, which holds the lock "guardian" while it is alive.
"""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.systems.cluster import RunningCluster, is_secret
from splitbrain.systems.running.clients import client_of
from splitbrain.systems.running.description import cluster_of
from splitbrain.systems.running.engine import Engine, format_command
from splitbrain.systems.running.images import login_of
from splitbrain.systems.running.settings import settings_of

from .cleanup_process import Guardian
from .undo_log import UndoableCommand, UndoLog

MAX_COMMAND_CHARS: Final = 120


def restore(undo_log: UndoLog, on_progress: Callable[[str], None]) -> bool:
    """Undo a run's faults and remove its data. Return whether the cluster is fully restored."""
    try:
        run = undo_log.run()
        if undo_log.is_held("guardian"):
            on_progress(f"{run.cluster.source}: waiting for the run's cleanup process, which is restoring the cluster")
        with undo_log.locked("guardian"):
            steps_before = undo_log.steps()
            result = Guardian(undo_log, _secrets(run.cluster)).restore()
    except (OSError, UsageError, msgspec.DecodeError) as error:
        if undo_log.directory.exists():  # Otherwise the cleanup process has finished, and removed the log.
            on_progress(f"{undo_log.directory}: {error}")
            return False
        on_progress("the cleanup process has undone the faults and removed the run's data")
        return True

    completed = [_describe_undo(step) for step in steps_before if step not in undo_log.steps()]
    # Differences that are faults are already among `result.problems`.
    changes = [f"the cluster has changed: {change.text}" for change in result.differences if not change.is_fault]
    if not result.problems:
        undo_log.remove()
        client = client_of(run.cluster)
        verb = "removed" if client.removes else "the client cannot remove"
        completed.append(f"{verb} the run's data ({client.data.format(prefix=run.prefix)})")
    for line in (*completed, *result.problems, *changes):
        on_progress(f"{run.cluster.source}: {line}")
    return not result.problems and not changes


def _describe_undo(step: UndoableCommand) -> str:
    """Describe an undone step by its command, or by its name if the command is long, as for container partitions."""
    command = format_command(step.undo)
    return f"ran {command}" if len(command) < MAX_COMMAND_CHARS else f"undid {step.name}"


def _secrets(cluster: RunningCluster) -> dict[str, str]:
    """Find the passwords, which the undo log does not store. Try the cluster file, then containers and environment."""
    container_credentials = {}
    with suppress(UsageError):
        if "://" not in cluster.source:  # The source is a cluster file, not a URL.
            cluster_in_file = cluster_of(cluster.source)
            if cluster_in_file.servers <= cluster.servers:  # A subset test: the file still describes the run's servers.
                return cluster_in_file.secrets

    with suppress(UsageError):
        # Members have `ports` only if they were discovered through the container engine.
        if cluster.containers and any(member.ports for member in cluster.containers.servers.values()):
            engine = Engine(cluster.containers.engine)
            servers = engine.inspect(member.name for member in cluster.containers.servers.values())
            container_credentials = login_of(engine, servers, cluster.client)

    with suppress(UsageError):
        # `settings_of` also reads variables such as SPLITBRAIN_PASSWORD.
        settings = settings_of(client_of(cluster), container_credentials | cluster.settings, Path(cluster.directory))
        return {name: value for name, value in settings.items() if is_secret(name)}
    return {}
