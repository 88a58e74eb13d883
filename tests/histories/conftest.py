"""Fixtures that run `splitbrain check` on a history's text."""

from pathlib import Path

import pytest
from cli_runner import Command, CommandResult


@pytest.fixture
def check_text(tmp_path: Path, cli: Command) -> Command:
    """A function that writes a text to the file `history`, and checks it with the given options."""

    def check(text: str, *options: str) -> CommandResult:
        path = tmp_path / "history"
        path.write_text(text)
        return cli("check", path, *options)

    return check


@pytest.fixture
def check_lines(check_text: Command) -> Command:
    """Like `check_text`, but ends the last line with a newline."""
    return lambda text, *options: check_text(text + "\n", *options)
