"""The commands that inject faults and undo them: those of common tools, and the user's own."""

import re
import shlex
from collections.abc import Mapping
from typing import Final

from ...errors import UsageError

UNDO: Final = {"kill": "start", "pause": "continue", "cut": "mend"}
VERBS: Final = (*(verb for pair in UNDO.items() for verb in pair), "logs")
_CONTAINERS: Final = {
    "kill": "{tool} kill {target}",
    "start": "{tool} start {target}",
    "pause": "{tool} pause {target}",
    "continue": "{tool} unpause {target}",
    "logs": "{tool} logs --timestamps --since {since} {target}",
}
RECIPES: Final[Mapping[str, Mapping[str, str]]] = {
    "docker": _CONTAINERS,
    "podman": _CONTAINERS,
    "kubectl": {
        "kill": "{tool} delete pod {target} --grace-period=1 --wait=false",
        "start": "",
        "logs": "{tool} logs {target} --timestamps --since-time={since}",
    },
    "systemctl": {
        "kill": "{tool} kill -s KILL {target}",
        "start": "{tool} start {target}",
        "pause": "{tool} kill -s STOP {target}",
        "continue": "{tool} kill -s CONT {target}",
        "logs": "{journal} --no-pager -o short-iso-precise --since @{since_epoch} -u {target}",
    },
    "pid files": {
        "kill": 'kill -s KILL "$(cat {target})"',
        "pause": 'kill -s STOP "$(cat {target})"',
        "continue": 'kill -s CONT "$(cat {target})"',
    },
}
"""`{tool}` is the recipe as the user wrote it, such as `docker compose -p shop`. An empty `start` means that the
server restarts by itself."""
_OF_LINKS: Final = ("from", "from_host", "from_port")
_FURTHER: Final = {"cut": _OF_LINKS, "mend": _OF_LINKS, "logs": ("since", "since_epoch")}
_PLACEHOLDER: Final = re.compile(r"(?<![${%])\{(\w+)\}")


def commands_of(recipe: str, target: str, own: Mapping[str, str]) -> dict[str, str]:
    """The recipe's commands, with the user's own in their place. Raises UsageError for a fault without its undo."""
    if unknown := sorted(own.keys() - VERBS):
        raise UsageError(f"there is no command {unknown[0]!r}: there are {', '.join(VERBS)}")
    commands = {**_recipe(recipe, target), **{verb: text.strip() for verb, text in own.items()}}
    commands = {verb: text for verb, text in commands.items() if text or verb == "start"}
    if "start" not in commands and "kill" not in own:
        commands.pop("kill", None)  # a pid file does not say how its server is started
    for verb, undo in UNDO.items():
        if verb in commands and undo not in commands:
            hint = ', or start = "" if servers restart by themselves' if verb == "kill" else ""
            raise UsageError(f"the command {verb} has no undo: add {undo} to [commands]{hint}")
    for verb, text in commands.items():
        known = ("node", "host", "port", "password", *_FURTHER.get(verb, ()))
        if wrong := [name for name in _PLACEHOLDER.findall(text) if name not in known]:
            raise UsageError(f"the command {verb} cannot use {{{wrong[0]}}}: it can use {{{'}, {'.join(known)}}}")
    if "cut" in commands and names_link(commands["mend"]) and not names_link(commands["cut"]):
        raise UsageError("the command mend uses {from}, so cut must use it too")
    return commands


def names_link(template: str) -> bool:
    """Whether a command acts on one link, and not on all links of a node."""
    return any(name in _OF_LINKS for name in _PLACEHOLDER.findall(template))


def filled(template: str, values: Mapping[str, object]) -> str:
    """The command with these values, quoted for the shell."""
    return _replaced(template, {name: shlex.quote(str(value)) for name, value in values.items()})


def _recipe(recipe: str, target: str) -> dict[str, str]:
    if not recipe:
        return {}
    tool = re.search(rf"(?<![^\s/])({'|'.join(RECIPES)})(-compose)?(?!\S)", recipe)
    if tool is None:
        raise UsageError(f"there is no recipe {recipe!r}: there are docker compose, {', '.join(RECIPES)}")
    values = {
        "tool": recipe,
        "journal": recipe.replace("systemctl", "journalctl"),
        "target": target or ("{node}.pid" if tool[1] == "pid files" else "{node}"),
    }
    return {verb: _replaced(text, values) for verb, text in RECIPES[tool[1]].items()}


def _replaced(template: str, values: Mapping[str, str]) -> str:
    return _PLACEHOLDER.sub(lambda found: values.get(found[1], found[0]), template)
