"""`splitbrain clean`"""

import sys
from importlib.util import find_spec

import click

from splitbrain.reports.words import printable

from ..exits import NOT_A_PASS


@click.command()
@click.option("--forget", is_flag=True, help="Drop the records of clusters that cannot be restored, or are gone.")
def command(forget: bool) -> int:
    """Undo the faults and remove the processes and data that killed runs have left behind.

    Only things that a run recorded as its own are removed. Runs that are still going on are left alone. A cluster's
    password comes from its file or from SPLITBRAIN_PASSWORD. The exit code is 2 if a cluster is not as it was.
    """
    restored = _restore_clusters(forget) if find_spec("fcntl") else []
    found = sys.platform.startswith("linux") and _remove_workspaces()  # nowhere else does a bench start processes
    if not restored and not found:
        click.echo("nothing was left behind")
    if all(restored):
        return 0
    return NOT_A_PASS


def _restore_clusters(forget: bool) -> list[bool]:
    """For each run on a cluster that was not restored, whether nothing is left of it now."""
    from ..worlds.running.cleaning import restore
    from ..worlds.running.ledger import abandoned

    restored = []
    for ledger in abandoned():
        done = restore(ledger, lambda line: click.echo(printable(line)))
        if forget and not done:
            ledger.remove()
            click.echo(f"forgot the run {ledger.name}")
        restored.append(done or forget)
    if abandoned() and not all(restored):
        click.echo("run `splitbrain clean` again when that is corrected, or with --forget if the cluster is gone")
    return restored


def _remove_workspaces() -> bool:
    from ..worlds.processes.workspace import clean

    removed = clean()
    if removed.workspaces:
        click.echo(f"ended {removed.processes} processes, removed {removed.workspaces} workspaces")
    return bool(removed.workspaces)
