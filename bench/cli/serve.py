"""`splitbrain serve`"""

from contextlib import suppress
from pathlib import Path

import click

from splitbrain.errors import UsageError
from splitbrain.reports.formatting.text import printable

from ..web.server import RunServer


@click.command()
@click.argument("runs_dir", metavar="[DIRECTORY]", default="runs", type=click.Path(file_okay=False, path_type=Path))
@click.option(
    "--host",
    default="127.0.0.1",
    show_default=True,
    metavar="ADDRESS",
    help="Address to listen on. Anyone who can reach it can read the runs.",
)
@click.option(
    "--port",
    default=8080,
    show_default=True,
    type=click.IntRange(0, 65535),
    metavar="N",
    help="Port to listen on; 0 chooses a free one.",
)
def command(runs_dir: Path, host: str, port: int) -> None:
    """Browse the runs in DIRECTORY (by default the runs directory), even while a campaign is running.

    A table lists the failure groups of each campaign, with their trend. Runs can be searched, sorted, filtered and
    compared side by side. Ctrl-C stops the server.
    """
    try:
        server = RunServer(runs_dir, host, port)
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", error)
        raise UsageError(f"cannot listen on {host}, port {port}: {reason}: choose another --port or --host") from None
    with server, suppress(KeyboardInterrupt):
        if not runs_dir.is_dir():
            click.echo(printable(f"note: {runs_dir} does not exist yet"), err=True)
        if not server.is_private:
            warning = f"other machines can read {runs_dir} without a password; omit --host to prevent this"
            click.echo(printable(f"warning: {warning}"), err=True)
        click.echo(printable(f"Serving {runs_dir} at {server.url} (Ctrl-C to stop)"))
        server.serve_forever()
