"""Gets a server's commands and environment from its adapter, and validates them.

If the server's group has a separate adapter, `adapter_of` selects that one.
"""

import os
from collections.abc import Iterable, Sequence
from typing import TypeGuard

from splitbrain.errors import ContractError
from splitbrain.systems.database import Adapter, Site
from splitbrain.systems.external.commands import unprivileged_prefix
from splitbrain.systems.groups import adapter_of

from ..assertions.files import OUTPUT_VARIABLE
from .adapter_errors import calling


def commands_of(database: Adapter, site: Site) -> Sequence[Sequence[str]]:
    """Return the server's start commands as argument lists. Paths and integers are converted to strings.

    Raises ContractError, with an example, if the adapter's `commands` returns anything else.
    """
    database, site = adapter_of(database, site)
    with calling("commands", site.name):
        returned: object = database.commands(site)
        commands = [*returned] if _is_list(returned) else [returned]
    argument_lists = [[_as_argument(database, word) for word in command] for command in commands if _is_list(command)]
    if len(argument_lists) < len(commands):
        raise ContractError(
            f"{type(database).__name__}.commands returned {returned!r:.80}: return a list of commands, each a list of "
            "arguments, as in [['redis-server', '--port', '7000']]"
        )
    return argument_lists


def user_prefix(database: Adapter, site: Site) -> tuple[str, ...]:
    """Return the prefix that selects the user of the server's commands. Call it on the machine that runs them."""
    adapter, _ = adapter_of(database, site)
    return unprivileged_prefix() if adapter.unprivileged is True else ()


def environment_of(database: Adapter, site: Site) -> dict[str, str]:
    """Return the environment variables that the adapter adds for the server's processes."""
    database, site = adapter_of(database, site)
    with calling("environment", site.name):
        variables = dict(database.environment(site))
    if OUTPUT_VARIABLE in variables and variables[OUTPUT_VARIABLE] == os.environ.get(OUTPUT_VARIABLE):
        del variables[OUTPUT_VARIABLE]  # It names the clients' assertion file: the adapter has copied its environment.
    return variables


def _is_list(value: object) -> TypeGuard[Iterable[object]]:
    return isinstance(value, Iterable) and not isinstance(value, str | bytes)


def _as_argument(database: Adapter, word: object) -> str:
    if isinstance(word, str):
        return word
    if isinstance(word, os.PathLike):
        return str(os.fspath(word))
    if isinstance(word, int) and not isinstance(word, bool):
        return str(word)
    raise ContractError(f"{type(database).__name__}.commands returned {word!r:.80} as a command argument: use a string")
