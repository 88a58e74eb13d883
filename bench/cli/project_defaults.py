"""Turns `[tool.splitbrain]` in pyproject.toml into the defaults of a command. Its keys are flags without the dashes.

For example:

    [tool.splitbrain]         # the main table
    servers = 5               # applies to `run` and `campaign`
    memory = "2G"             # one of the `SHARED_KEYS`: applies to every command that has this option

    [tool.splitbrain.check]   # a command's own table
    memory = "8G"             # overrides the main table; the command line overrides both
"""

import os
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import takewhile
from typing import Any, Final
lazy import json

import click

from splitbrain.errors import UsageError
lazy from splitbrain.reports.formatting.text import printable

from ..definition.paths import rebase_command, rebase_name, rebase_path
from ..definition.project import ISOLATED, SHARED_KEYS, TEST_NEUTRAL_KEYS, project_table
from .output import echo
lazy from .hints import closest_key

TEST_COMMANDS: Final = ("run", "campaign")
"""The commands that take all their options from the main table."""


def defaults_for(
    name: str, arguments: Sequence[str], names: Collection[str], load: Callable[[str], click.Command]
) -> dict[str, object]:
    """Return the defaults of the command `name` by parameter name, and print a note that lists them.

    `names` lists all commands, and `load` imports one. Raises UsageError for an invalid key or value.
    """
    path, table = project_table()
    if not table:
        return {}

    # 1. Separate the two tables, and reject unknown keys.
    options = _options(load(name))
    main_table = {key: value for key, value in table.items() if not (key in names and isinstance(value, dict))}
    # `shrink` is both a command and an option: `shrink = false` is not a command's table.
    command_table = table.get(name, {}) if name not in main_table else {}
    _require_known(command_table, options, f"{path}: [tool.splitbrain.{name}]")
    # Import `run` and `campaign` only if a key cannot be validated without them.
    if not main_table.keys() <= {*SHARED_KEYS, *(options if name in TEST_COMMANDS else ())}:
        known = [key for each in TEST_COMMANDS for key in _options(load(each))]
        _require_known(main_table, known, f"{path}: [tool.splitbrain]", tables=names)

    # 2. Select the keys that apply to this command line, and convert their values.
    if name not in TEST_COMMANDS:
        main_table = {key: value for key, value in main_table.items() if key in SHARED_KEYS}
    if name == "run":
        main_table.pop("for", None)  # In the main table this sets a campaign's duration. It predates `run --for`.

    applicable = {key: value for key, value in {**main_table, **command_table}.items() if key in options}
    applied = _not_overridden(applicable, options, name, arguments)
    defaults = {str(options[key].name): _value(options[key], key, value, path) for key, value in applied.items()}

    # 3. Tell the user.
    is_quiet = applied.get("quiet") or not {"-q", "--quiet"}.isdisjoint(arguments)
    # Even -q reports defaults that change the test. `TEST_NEUTRAL_KEYS`, such as `jobs`, do not change it.
    if applied and not (is_quiet and applied.keys() <= {*TEST_NEUTRAL_KEYS}):
        echo(_note(path, applied), err=True)
    return defaults


def isolation[F: Callable[..., Any]](command: F) -> F:
    """Add `--isolated` to a command. `defaults_for` looks for it before the command line is parsed."""
    return click.option(
        ISOLATED,
        is_flag=True,
        expose_value=False,
        help="Ignore the defaults in [tool.splitbrain] of pyproject.toml that change the test or its verdict.",
    )(command)


def _not_overridden(
    defaults: Mapping[str, Any], options: Mapping[str, click.Parameter], name: str, arguments: Sequence[str]
) -> dict[str, Any]:
    """Drop the defaults that a flag overrides. `--isolated` or a campaign file drops all that change the test."""
    flags = {word.partition("=")[0] for word in takewhile(lambda word: word != "--", arguments)}
    if not flags.isdisjoint(("--seeds", "--for")):  # They exclude each other, so each replaces both defaults.
        flags |= {"--seeds", "--for"}
    if ISOLATED in flags or (name == "campaign" and any(word.lower().endswith(".toml") for word in arguments)):
        defaults = {key: value for key, value in defaults.items() if key in TEST_NEUTRAL_KEYS}
    overridden = {key for key in defaults if not flags.isdisjoint((*options[key].opts, *options[key].secondary_opts))}
    return {key: value for key, value in defaults.items() if key not in overridden}


def _note(path: str, defaults: Mapping[str, Any]) -> str:
    pairs = (f"{key} = {json.dumps(value, ensure_ascii=False, default=str)}" for key, value in defaults.items())
    return printable(f"note: defaults from {os.path.relpath(path)}: {', '.join(pairs)}")


def _options(command: click.Command) -> dict[str, click.Parameter]:
    """Map configuration keys to options, including arguments named like a shared option, as in `serve`."""
    by_key: dict[str, click.Parameter] = {}
    for each in command.params:
        if isinstance(each, click.Option):
            by_key |= {flag[2:]: each for flag in each.opts if flag.startswith("--") and flag != ISOLATED}
        elif (key := str(each.name).replace("_", "-")) in SHARED_KEYS:
            by_key[key] = each
    return by_key


def _require_known(keys: Iterable[str], known: Collection[str], where: str, tables: Collection[str] = ()) -> None:
    for key in keys:
        if key not in known:
            close = closest_key(key, [*known, *(each for each in tables if each != key)])
            hint = f"did you mean {close}?" if close else "the keys are flags without the dashes, such as runs-dir"
            raise UsageError(f"{where} has no key {key!r}: {hint}")


def _value(option: click.Parameter, key: str, value: Any, path: str) -> object:
    """Validate a TOML value, and convert it to its command-line form."""
    if isinstance(option, click.Option) and option.is_flag:
        if not isinstance(value, bool):
            raise UsageError(f"{path}: {key} is {value!r}: expected true or false")
        return value
    if isinstance(value, Mapping) and option.multiple:
        value = [f"{name}={each}" for name, each in value.items()]
    if isinstance(value, bool | Mapping) or (isinstance(option.type, click.Path) and not isinstance(value, str)):
        raise UsageError(
            f"{path}: {key} is {str(value).lower()}: expected the value that would follow --{key}, in quotes"
        )

    words = [str(each) for each in (value if isinstance(value, list) else [value])]
    words = words if option.multiple else [",".join(words)]
    words = [_from_folder(os.path.dirname(path), option, word) for word in words]
    try:
        for word in words:
            option.type.convert(word, None, None)
    except click.BadParameter as error:
        raise UsageError(f"{path}: {key}: {error.message}") from None
    return words if option.multiple else words[0]


def _from_folder(folder: str, option: click.Parameter, word: str) -> str:
    """Resolve the relative paths in an option's value against the folder of `pyproject.toml`."""
    if isinstance(option.type, click.Path):
        return os.path.relpath(os.path.join(folder, word))
    match option.name:
        case "faults" | "identity" | "known_hosts":
            return rebase_path(folder, word)
        case "workload" if ":" in word:
            return rebase_name(folder, word)
        case "binaries":
            return rebase_command(folder, word)
        case "include":
            return ",".join(os.path.join(folder, pattern) for pattern in word.split(","))
        case "upgrade":
            return ":".join(rebase_command(folder, program) for program in word.split(":"))
    return word
