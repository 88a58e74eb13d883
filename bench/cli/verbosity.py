"""The `-v` and `-q` options."""

from collections.abc import Callable
from typing import Any, Final, Literal

import click

Verbosity = Literal["quiet", "normal", "verbose"]

_KEY: Final = "splitbrain.verbosity"


def verbosity() -> Verbosity:
    """Return the current command's verbosity."""
    context = click.get_current_context(silent=True)
    chosen: Verbosity = "normal" if context is None else context.meta.get(_KEY, "normal")
    return chosen


def verbosity_options[F: Callable[..., Any]](command: F) -> F:
    """Add `-v` and `-q` to a command. A command-line flag overrides the environment and the defaults."""
    quiet = click.option(
        "-q", "--quiet", is_flag=True, expose_value=False, callback=_choose, help="Print only the verdict, in one line."
    )
    verbose = click.option(
        "-v",
        "--verbose",
        is_flag=True,
        expose_value=False,
        callback=_choose,
        envvar="SPLITBRAIN_VERBOSE",
        help="Print all details, such as the tables of operations and faults.",
    )
    return verbose(quiet(command))


def _choose(context: click.Context, option: click.Parameter, chosen: bool) -> None:
    if chosen:
        context.meta.setdefault(_KEY, option.name)  # Click processes command-line flags first.
