"""Runs the `splitbrain` command in the test's process. Tests use it through the `cli` fixture."""

import shlex
from collections.abc import Callable
from dataclasses import dataclass

import pytest

from splitbrain.bench.cli import main


@dataclass(frozen=True)
class CommandResult:
    exit_code: int
    stdout: str
    stderr: str

    @property
    def output(self) -> str:
        return self.stdout + self.stderr

    @property
    def error(self) -> str:
        """The error message, which is the last line of standard error."""
        return self.stderr.splitlines()[-1]


Command = Callable[..., CommandResult]


@dataclass(frozen=True)
class CliRunner:
    test: pytest.Item
    capsys: pytest.CaptureFixture[str]

    def __call__(self, line: str = "", *arguments: object, expect: int | None = None) -> CommandResult:
        """Run a command, as in `cli("check --json", path)`. Only `line` is split into words.

        The test fails if `expect` is given and the exit code differs.
        """
        words = [*shlex.split(line), *map(str, arguments)]
        self.capsys.readouterr()  # Earlier output is not the command's.
        result = CommandResult(main.run(words), *self.capsys.readouterr())
        transcript = f"$ splitbrain {shlex.join(words)}\n{result.output}"
        # An argument may not be UTF-8, which pytest-xdist cannot send in a report.
        self.test.add_report_section("call", "command", transcript.encode(errors="backslashreplace").decode())
        assert expect in (None, result.exit_code), f"exit code {result.exit_code}, expected {expect}"
        return result
