"""Tracks what the running command has found and printed, so that an error can end it with the right code and output."""

import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Final
lazy import json

import click

from splitbrain.support.interrupts import INTERRUPTS
lazy from splitbrain.reports.formatting.text import printable_json

from .output import echo

SCHEMA: Final = 1
"""The version of the documents that `--json` prints."""


class CommandState:
    """The state of one command line. Click passes it to the command as the context's object.

    Attributes:
        owes_json: Whether the user asked for JSON, and no object has been printed yet.
        errors: The error messages that were printed on standard error.
        failure_checks: Functions that tell whether a violation has been found.
    """

    def __init__(self) -> None:
        self.owes_json = False
        self.errors: list[str] = []
        self.failure_checks: list[Callable[[], object]] = []

    def has_failed(self) -> bool:
        return any(check() for check in self.failure_checks)

    def print_error(self, message: str) -> None:
        """Print a message on standard error. The caller must have escaped any unprintable characters."""
        self.errors.append(message)
        with suppress(OSError):  # The exit code must be correct even if the message cannot be written.
            echo(f"splitbrain: {message}", err=True)

    def print_json(self, encoded: str) -> None:
        with INTERRUPTS.deferred():
            self.owes_json = False
            text = printable_json(encoded)
            click.echo(text.encode() if hasattr(sys.stdout, "buffer") else text)  # UTF-8, whatever the locale

    def finish(self, code: int) -> int:
        """Print an object of the kind `error` if the command failed before it printed its own. Return `code`."""
        if self.owes_json and self.errors:
            message = "\n".join(self.errors)
            document = {"schema": SCHEMA, "kind": "error", "message": message, "exit_code": code}
            with suppress(OSError):
                self.print_json(json.dumps(document, separators=(",", ":")))
        return code


def current_state() -> CommandState:
    """Return the state of the running command. Outside a command, return a new one."""
    context = click.get_current_context(silent=True)
    return context.ensure_object(CommandState) if context else CommandState()
