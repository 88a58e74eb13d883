"""`splitbrain clean`"""

import sys
from importlib.util import find_spec

import click

from splitbrain.reports.formatting.text import printable

from ..exit_codes import NOT_A_PASS
lazy from ..runtimes.live_cluster.cleaning import restore
lazy from ..runtimes.live_cluster.undo_log import abandoned
lazy from ..runtimes.processes.workspace import clean


@click.command()
@click.option("--forget", is_flag=True, help="Forget clusters that cannot be restored or no longer exist.")
def command(forget: bool) -> int:
    """Remove the faults, processes and data left behind by killed runs.

    Only resources that a run recorded as its own are removed, and active runs are not affected. A cluster's password is
    read from its cluster file or from SPLITBRAIN_PASSWORD. Exits with 2 if a cluster could not be restored.
    """
    # The undo logs of runs need file locks, and Windows has no `fcntl`.
    restored = _restore_clusters(forget) if find_spec("fcntl") else []
    has_removed = sys.platform.startswith("linux") and _remove_workspaces()  # Servers run only on Linux.
    if not restored and not has_removed:
        click.echo("nothing was left behind")
    if all(restored):
        return 0
    return NOT_A_PASS


def _restore_clusters(forget: bool) -> list[bool]:
    """Restore the clusters of abandoned runs. Return, for each run, whether it was restored or forgotten."""
    restored = []
    for undo_log in abandoned():
        done = restore(undo_log, lambda line: click.echo(printable(line)))
        if forget and not done:
            undo_log.remove()
            click.echo(f"forgot the run {undo_log.name}")
        restored.append(done or forget)
    if abandoned() and not all(restored):
        click.echo("fix this and run `splitbrain clean` again, or pass --forget if the cluster no longer exists")
    return restored


def _remove_workspaces() -> bool:
    removed = clean()
    if removed.workspaces:
        click.echo(f"stopped {removed.processes} processes, removed {removed.workspaces} workspaces")
    return bool(removed.workspaces)
