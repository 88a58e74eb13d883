"""The commands of a server, as the system gives them."""

import os
from collections.abc import Iterable, Sequence
from typing import TypeGuard

from splitbrain.errors import ContractError
from splitbrain.systems.database import Database, Site
from splitbrain.systems.groups import adapter_of

from ..assertions.files import VARIABLE
from .adapter_errors import calling


def commands_of(database: Database, site: Site) -> Sequence[Sequence[str]]:
    """The commands that start the server, in words; paths and numbers may stand among them.

    Raises ContractError, with what to write, if `commands` gives anything else.
    """
    database, site = adapter_of(database, site)
    with calling("commands", site.name):
        given: object = database.commands(site)
        commands = [*given] if _is_list(given) else [given]
    words = [[_word(database, word) for word in command] for command in commands if _is_list(command)]
    if len(words) < len(commands):
        raise ContractError(
            f"{type(database).__name__}.commands returned {given!r:.80}: return a list of commands, each a list of "
            "arguments, as in [['redis-server', '--port', '7000']]"
        )
    return words


def environment_of(database: Database, site: Site) -> dict[str, str]:
    """The variables that the server's processes get besides those of the bench."""
    database, site = adapter_of(database, site)
    with calling("environment", site.name):
        variables = dict(database.environment(site))
    if VARIABLE in variables and variables[VARIABLE] == os.environ.get(VARIABLE):
        del variables[VARIABLE]  # An adapter that copies its own environment must not pass on the clients' file.
    return variables


def _is_list(given: object) -> TypeGuard[Iterable[object]]:
    return isinstance(given, Iterable) and not isinstance(given, str | bytes)


def _word(database: Database, word: object) -> str:
    if isinstance(word, str):
        return word
    if isinstance(word, os.PathLike):
        return str(os.fspath(word))
    if isinstance(word, int) and not isinstance(word, bool):
        return str(word)
    raise ContractError(f"{type(database).__name__}.commands returned {word!r:.80} as a command argument: use a string")
