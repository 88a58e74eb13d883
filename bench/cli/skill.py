"""`splitbrain skill`"""

from pathlib import Path
from typing import Final

import click

from splitbrain.errors import UsageError
from splitbrain.reports.formatting.text import printable
from splitbrain.support import output_file

from ..storage.run_directory import wrap_os_errors

GUIDE: Final = Path(__file__).parents[1] / "templates" / "SKILL.md"


@click.command()
@click.argument("directory", required=False, type=click.Path(file_okay=False, path_type=Path))
def command(directory: Path | None) -> None:
    """Write a short guide for coding agents: test, read the failure, fix it, test again.

    The guide is written to DIRECTORY/SKILL.md, as in `splitbrain skill .claude/skills/splitbrain`. Without a directory
    it is printed, as in `splitbrain skill >> AGENTS.md`.
    """
    text = GUIDE.read_bytes()
    if directory is None:
        click.echo(text.decode(), nl=False)
        return
    path = directory / GUIDE.name
    with wrap_os_errors(path):
        if path.exists() and path.read_bytes() != text:
            raise UsageError(
                f"{path} already exists with different content: remove it, or choose a different directory"
            )
        directory.mkdir(parents=True, exist_ok=True)
        output_file.write(path, [text])
    click.echo(printable(f"Guide: {path}"))
