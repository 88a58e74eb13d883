"""Turns `[tool.splitbrain]` into the defaults of a command. Its keys are flags without the dashes."""

import os
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, Final

import click

from splitbrain.errors import UsageError

from ..definition.project import HARMLESS, ISOLATED, SHARED, project_table

TESTING: Final = ("run", "campaign")
"""The commands that take all their options from the main table."""


def defaults_for(
    name: str, arguments: Sequence[str], names: Collection[str], load: Callable[[str], click.Command]
) -> dict[str, object]:
    """The defaults of the command `name`, by the names of its parameters.

    `names` are all commands, and `load` loads one. Raises UsageError for a key or a value that is wrong.
    """
    path, table = project_table()
    if not table:
        return {}
    options = _options(load(name))
    main = {key: value for key, value in table.items() if not (key in names and isinstance(value, dict))}
    own = table.get(name, {}) if name not in main else {}
    _require_known(own, options, f"{path}: [tool.splitbrain.{name}]")
    if name not in TESTING:
        main = {key: value for key, value in main.items() if key in SHARED}
    elif not main.keys() <= options.keys():
        known = [key for each in TESTING for key in _options(load(each))]
        _require_known(main, known, f"{path}: [tool.splitbrain]")
    chosen = {key: value for key, value in {**main, **own}.items() if key in options}
    flags = {word.partition("=")[0] for word in arguments}
    if ISOLATED in flags or (name == "campaign" and any(word.lower().endswith(".toml") for word in arguments)):
        chosen = {key: value for key, value in chosen.items() if key in HARMLESS}
    if not flags.isdisjoint(("--seeds", "--for")):  # They exclude each other, so each replaces both defaults.
        chosen = {key: value for key, value in chosen.items() if key not in ("seeds", "for")}
    return {str(options[key].name): _value(options[key], key, value, path) for key, value in chosen.items()}


def _options(command: click.Command) -> dict[str, click.Option]:
    options = (each for each in command.params if isinstance(each, click.Option) and ISOLATED not in each.opts)
    return {flag[2:]: option for option in options for flag in option.opts if flag.startswith("--")}


def _require_known(keys: Iterable[str], known: Collection[str], where: str) -> None:
    for key in keys:
        if key not in known:
            from difflib import get_close_matches

            close = get_close_matches(key, known, 1)
            hint = f"did you mean {close[0]}?" if close else "the keys are flags without the dashes, such as runs-dir"
            raise UsageError(f"{where} has no key {key!r}: {hint}")


def _value(option: click.Option, key: str, value: Any, path: str) -> object:
    """The value as the command line would have it. A relative path starts at the folder of the file."""
    if option.is_flag:
        if not isinstance(value, bool):
            raise UsageError(f"{path}: {key} is {value!r}: give true or false")
        return value
    if isinstance(value, Mapping) and option.multiple:
        value = [f"{name}={each}" for name, each in value.items()]
    words = [str(each) for each in (value if isinstance(value, list) else [value])]
    words = words if option.multiple else [",".join(words)]
    if isinstance(option.type, click.Path):
        words = [os.path.relpath(os.path.join(os.path.dirname(path), word)) for word in words]
    try:
        for word in words:
            option.type.convert(word, None, None)
    except click.BadParameter as error:
        raise UsageError(f"{path}: {key}: {error.message}") from None
    return words if option.multiple else words[0]
