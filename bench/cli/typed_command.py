"""Repeats the current command as the user typed it, with some options replaced."""

from collections.abc import Collection, Sequence
from itertools import islice

import click

from splitbrain.support import shell
from splitbrain.systems.running.names import public

from .help import ARGUMENTS


def typed_command(*, without: Collection[str], extra: Sequence[str]) -> str:
    """Remove the options `without` and their values, and add the words `extra`. Passwords in URLs are omitted."""
    context = click.get_current_context()
    options = (each for each in context.command.params if isinstance(each, click.Option))
    flags_with_value = {flag for each in options if not (each.is_flag or each.count) for flag in each.opts}
    kept: list[str] = []
    only_arguments: list[str] = []
    words = iter(context.meta[ARGUMENTS])
    for word in words:
        value = [*islice(words, 1)] if word in flags_with_value else []
        if word == "--":
            only_arguments = [word, *map(public, words)]
        elif word.partition("=")[0] not in without:
            kept += [public(word), *value]
    return shell.join([*context.command_path.split(), *kept, *extra, *only_arguments])
