"""`splitbrain clean`"""

import sys

import click


@click.command()
def command() -> int:
    """End the processes and remove the files that killed runs have left behind.

    Only processes and files that a run recorded as its own are removed. Runs that are still going on are left alone.
    """
    if not sys.platform.startswith("linux"):  # nowhere else does a bench start processes
        click.echo("nothing was left behind")
        return 0
    from ..worlds.processes.workspace import clean

    removed = clean()
    if removed.workspaces:
        click.echo(f"ended {removed.processes} processes, removed {removed.workspaces} workspaces")
    else:
        click.echo("nothing was left behind")
    return 0
