"""Writes summary files, such as JUnit XML."""

from collections.abc import Callable
from pathlib import Path
from typing import Final

import click

from splitbrain.errors import RunDirectoryError
from splitbrain.reports.formatting.text import printable
from splitbrain.support import output_file

from ..storage.run_directory import wrap_os_errors

OUTPUT_FILE: Final = click.Path(dir_okay=False, path_type=Path)


def try_write(path: Path, text: Callable[[], str]) -> bool:
    """Write a file, and return whether that worked. If not, print the reason: no verdict depends on the file."""
    try:
        with wrap_os_errors(path):
            output_file.write(path, [text().encode("utf-8", "backslashreplace")])
    except RunDirectoryError as error:
        click.echo(printable(f"splitbrain: {error}"), err=True)
        return False
    return True
