"""`splitbrain maelstrom-node`"""

from pathlib import Path

import click

from ..definition import catalogue
from .bundled_node import serve


@click.command()
@click.argument("system")
@click.option("--bug", help="Enable a planted bug (see `splitbrain list bugs`).")
@click.option(
    "--directory",
    type=click.Path(file_okay=False, exists=True, path_type=Path),
    help="Directory for the server's storage, so that it survives a restart. [default: storage is kept in memory]",
)
def command(system: str, bug: str | None, directory: Path | None) -> int:
    """Run a server of SYSTEM as a Maelstrom node, on standard input and output."""
    tested = catalogue.system(system)
    if bug is not None:
        # Raises UsageError if there is no such bug.
        catalogue.bug(tested, bug)
    serve(tested, bug, directory)
    return 0
