"""The commands that inject faults and undo them: those of common tools, and the user's own."""

import re
import shlex
from collections.abc import Mapping
from typing import Final

from splitbrain.errors import UsageError

UNDO: Final = {"kill": "start", "pause": "continue", "cut": "mend"}
VERBS: Final = (*(verb for pair in UNDO.items() for verb in pair), "logs")
_CONTAINERS: Final = {
    "kill": "{tool} kill {target}",
    "start": "{tool} start {target}",
    "pause": "{tool} pause {target}",
    "continue": "{tool} unpause {target}",
    "logs": "{tool} logs --timestamps --since {since} {target}",
}
_COMPOSE: Final = {
    verb: text.replace("{tool}", "{engine}").replace("{target}", "$({tool} ps --all --quiet {target})")
    for verb, text in _CONTAINERS.items()
}
"""Compose only finds the container, because `docker compose start` also runs the service's dependencies again."""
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
ENGINES: Final = ("docker", "podman")
CONTAINER: Final = "container"
"""The placeholder for the container that the engine has named for a node."""
ENGINE: Final = "engine"
"""The placeholder for the command that leads to the engine of that container."""
GRACEFUL: Final = "a graceful stop, not a crash: a deleted pod gets SIGTERM, on which a leader may hand over"
_TOOL: Final = re.compile(rf"(?<![^\s/])({'|'.join(RECIPES)})(-compose)?(?!\S)")
_OPTION: Final = re.compile(r"(?<!sudo)\s--?\w[\w-]*\s+\S*$")
_OF_LINKS: Final = ("from", "from_host", "from_port")
_FURTHER: Final = {"cut": _OF_LINKS, "mend": _OF_LINKS, "logs": ("since", "since_epoch")}
_PLACEHOLDER: Final = re.compile(r"(?<![${%])\{(\w+)\}")


def commands_of(recipe: str, target: str, own: Mapping[str, str]) -> dict[str, str]:
    """The recipe's commands, with the user's own in their place. Raises UsageError for a fault without its undo."""
    return _with_own(_recipe(recipe, target), own, ())


def container_commands(own: Mapping[str, str]) -> dict[str, str]:
    """The commands for nodes whose engines and containers are known, with the user's own in their place."""
    values = {"tool": f"{{{ENGINE}}}", "target": f"{{{CONTAINER}}}"}
    return _with_own({verb: _replaced(text, values) for verb, text in _CONTAINERS.items()}, own, (ENGINE, CONTAINER))


def remarks_of(recipe: str, own: Mapping[str, str]) -> dict[str, str]:
    """For each verb of the recipe whose fault is not what its name says, what the fault is."""
    return {"kill": GRACEFUL} if tool_of(recipe) == "kubectl" and "kill" not in own else {}


def tool_of(recipe: str) -> str:
    """The name of the recipe in RECIPES; "" if there is no recipe."""
    return _tool(recipe)[1] if recipe else ""


def engine_of(recipe: str) -> tuple[str, ...]:
    """The command for the engine of a recipe for containers, such as `sudo docker`.

    It is empty for other recipes, and for those that go through another program, such as ssh.
    """
    if tool_of(recipe) not in ENGINES:
        return ()
    is_plain = re.fullmatch(r"(sudo( -\w+)* )?[\w./-]*", recipe[: _tool(recipe).start()])
    return (
        tuple(without_compose(recipe).split())
        if is_plain and re.fullmatch(r"[\w\s./:@=-]+", without_compose(recipe))
        else ()
    )


def local_engine_of(recipe: str) -> tuple[str, ...]:
    """As `engine_of`, but also with variables or another user, as in `DOCKER_HOST=… sudo -u ci docker`."""
    before = re.match(r"(env )?(\w+=[\w./:@-]* )*(sudo( -u [\w-]+| -\w+)* )?", recipe)
    words = before[0].split() if before else []
    engine = engine_of(" ".join(recipe.split()[len(words) :]))
    return (*["env"] * ("=" in "".join(words[:1])), *words, *engine) if engine else ()


def without_compose(recipe: str) -> str:
    """The recipe without Compose and its options."""
    tool = _tool(recipe)
    compose = re.compile(r"[\s-]compose(?!\S)").search(recipe, tool.end(1))
    return recipe[: compose.start()] if compose and tool[1] in ENGINES else recipe


def is_compose(recipe: str) -> bool:
    """Whether the recipe's targets are services, and not containers."""
    return without_compose(recipe) != recipe


def names_link(template: str) -> bool:
    """Whether a command acts on one link, and not on all links of a node."""
    return any(name in _OF_LINKS for name in _PLACEHOLDER.findall(template))


def filled(template: str, values: Mapping[str, object]) -> str:
    """The command with these values, quoted for the shell."""
    return _replaced(template, {name: shlex.quote(str(value)) for name, value in values.items()})


def _with_own(of_recipe: Mapping[str, str], own: Mapping[str, str], placeholders: tuple[str, ...]) -> dict[str, str]:
    if unknown := sorted(own.keys() - VERBS):
        raise UsageError(f"unknown command {unknown[0]!r}: choose from {', '.join(VERBS)}")
    commands = {**of_recipe, **{verb: text.strip() for verb, text in own.items()}}
    commands = {verb: text for verb, text in commands.items() if text or verb == "start"}
    if "start" not in commands and "kill" not in own:
        commands.pop("kill", None)  # a pid file does not say how its server is started
    for verb, undo in UNDO.items():
        if verb in commands and undo not in commands:
            hint = ', or start = "" if servers restart by themselves' if verb == "kill" else ""
            raise UsageError(f"the command {verb} has no undo: add {undo} to [commands]{hint}")
    for verb, text in commands.items():
        known = ("node", "host", "port", "password", *placeholders, *_FURTHER.get(verb, ()))
        if wrong := [name for name in _PLACEHOLDER.findall(text) if name not in known]:
            raise UsageError(f"the command {verb} cannot use {{{wrong[0]}}}: it can use {{{'}, {'.join(known)}}}")
    if "cut" in commands and names_link(commands["mend"]) and not names_link(commands["cut"]):
        raise UsageError("the command mend uses {from}, so cut must use it too")
    return commands


def _recipe(recipe: str, target: str) -> dict[str, str]:
    if not recipe:
        return {}
    tool = _tool(recipe)[1]
    over_ssh = re.sub(r"\S*systemctl (?:-H ?|--host[ =])(\S+)", r"ssh \1 systemctl", recipe)  # journalctl has no -H
    values = {
        "tool": recipe,
        "engine": without_compose(recipe),
        "journal": over_ssh.replace("systemctl", "journalctl"),
        "target": target or ("{node}.pid" if tool == "pid files" else "{node}"),
    }
    return {verb: _replaced(text, values) for verb, text in (_COMPOSE if is_compose(recipe) else RECIPES[tool]).items()}


def _tool(recipe: str) -> re.Match[str]:
    """The last tool in the recipe, as in `docker exec box systemctl`. The value of a tool's option is no tool."""
    if not (tools := list(_TOOL.finditer(recipe))):
        known = f"docker compose, {', '.join(RECIPES)}"
        raise UsageError(
            f"unknown recipe {recipe!r}: choose from {known}; a wrapper script must have one of these names, as in "
            "./bin/docker"
        )
    return [tools[0], *(each for each in tools[1:] if not _OPTION.search(recipe[: each.start()]))][-1]


def _replaced(template: str, values: Mapping[str, str]) -> str:
    return _PLACEHOLDER.sub(lambda found: values.get(found[1], found[0]), template)
