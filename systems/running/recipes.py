"""Builds the shell commands that inject and undo faults in an existing cluster.

The user names the tool that controls the servers (the *recipe*), and a node's name in it (the *target*). `commands_of`
derives a command for each *verb*, such as "kill" or "start". With `sudo systemctl` and `db@{node}`, "start" is:

    {tool} start {target}             in `RECIPES`
    sudo systemctl start db@{node}    after `commands_of`
    sudo systemctl start db@n1        after `filled`, when the command runs

The user's custom commands (`own`) override these. The verb "cut" starts a partition, and "mend" ends it.
"""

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
"""The command templates of each tool. `{tool}` is the recipe as the user wrote it. An empty `start` means that the
server restarts automatically.
"""
ENGINES: Final = ("docker", "podman")
CONTAINER: Final = "container"
"""The placeholder for a node's container, once it has been discovered."""
ENGINE: Final = "engine"
"""The placeholder for the command that reaches that container's engine."""
GRACEFUL: Final = "a graceful stop, not a crash: a deleted pod gets SIGTERM, on which a leader may hand over"
# A tool's name as a whole word or at the end of a path: `docker`, `./bin/docker`, `docker-compose`.
_TOOL: Final = re.compile(rf"(?<![^\s/])({'|'.join(RECIPES)})(-compose)?(?!\S)")
# Text that ends where an option's value begins, as `docker --context ` does. An option right after sudo is exempt.
_OPTION: Final = re.compile(r"(?<!sudo)\s--?\w[\w-]*\s+\S*$")
_OF_LINKS: Final = ("from", "from_host", "from_port")  # The placeholders for the other end of a link.
# The placeholders that only some verbs may use.
_FURTHER: Final = {"cut": _OF_LINKS, "mend": _OF_LINKS, "logs": ("since", "since_epoch")}
_PLACEHOLDER: Final = re.compile(r"(?<![${%])\{(\w+)\}")  # `{node}`, but not `${HOME}`, `{{end}}` or `%{http_code}`.


def commands_of(recipe: str, target: str, own: Mapping[str, str]) -> dict[str, str]:
    """Return the recipe's commands, overridden by `own`. Raise UsageError if one is invalid or has no undo."""
    return _with_own(_recipe(recipe, target), own, ())


def container_commands(own: Mapping[str, str]) -> dict[str, str]:
    """Return the commands for nodes whose engines and containers are known, overridden by `own`."""
    values = {"tool": f"{{{ENGINE}}}", "target": f"{{{CONTAINER}}}"}
    return _with_own({verb: _replaced(text, values) for verb, text in _CONTAINERS.items()}, own, (ENGINE, CONTAINER))


def remarks_of(recipe: str, own: Mapping[str, str]) -> dict[str, str]:
    """Return an explanation for each verb whose actual effect differs from its name."""
    return {"kill": GRACEFUL} if tool_of(recipe) == "kubectl" and "kill" not in own else {}


def tool_of(recipe: str) -> str:
    """Return the recipe's key in RECIPES, or "" for an empty recipe."""
    return _tool(recipe)[1] if recipe else ""


def engine_of(recipe: str) -> tuple[str, ...]:
    """Return the words that run Docker or Podman: `sudo docker compose -p shop` gives `("sudo", "docker")`.

    Return () for other tools, and for recipes that need a shell or go through another program, such as ssh.
    """
    if tool_of(recipe) not in ENGINES:
        return ()
    has_plain_prefix = re.fullmatch(r"(sudo( -\w+)* )?[\w./-]*", recipe[: _tool(recipe).start()])
    return (
        tuple(without_compose(recipe).split())
        if has_plain_prefix and re.fullmatch(r"[\w\s./:@=-]+", without_compose(recipe))
        else ()
    )


def local_engine_of(recipe: str) -> tuple[str, ...]:
    """Like `engine_of`, but also allow variables or another user, as in `DOCKER_HOST=… sudo -u ci docker`."""
    prefix = re.match(r"(env )?(\w+=[\w./:@-]* )*(sudo( -u [\w-]+| -\w+)* )?", recipe)
    prefix_words = prefix[0].split() if prefix else []
    engine = engine_of(" ".join(recipe.split()[len(prefix_words) :]))
    # No shell runs the result, so a leading `NAME=value` needs `env`.
    return (*["env"] * ("=" in "".join(prefix_words[:1])), *prefix_words, *engine) if engine else ()


def without_compose(recipe: str) -> str:
    """Return the recipe without `compose` and the options after it."""
    tool = _tool(recipe)
    compose = re.compile(r"[\s-]compose(?!\S)").search(recipe, tool.end(1))
    return recipe[: compose.start()] if compose and tool[1] in ENGINES else recipe


def is_compose(recipe: str) -> bool:
    """Return whether the recipe's targets are services rather than containers."""
    return without_compose(recipe) != recipe


def names_link(template: str) -> bool:
    """Return whether a command acts on one link rather than on all links of a node."""
    return any(name in _OF_LINKS for name in _PLACEHOLDER.findall(template))


def filled(template: str, values: Mapping[str, object]) -> str:
    """Fill a command's placeholders with shell-quoted values."""
    return _replaced(template, {name: shlex.quote(str(value)) for name, value in values.items()})


def _with_own(
    recipe_commands: Mapping[str, str], own: Mapping[str, str], placeholders: tuple[str, ...]
) -> dict[str, str]:
    """Merge in the custom commands. Require an undo for each fault, and only standard or listed `placeholders`."""
    if unknown := sorted(own.keys() - VERBS):
        raise UsageError(f"unknown command {unknown[0]!r}: choose from {', '.join(VERBS)}")
    commands = {**recipe_commands, **{verb: text.strip() for verb, text in own.items()}}
    # An empty command disables its verb, except that an empty `start` means an automatic restart.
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
    """Find the recipe's last tool that is not an option's value. Group 1 of the match is its key in RECIPES.

    That is systemctl in `docker exec box systemctl`, but docker in `docker --context podman`.
    """
    if not (tools := list(_TOOL.finditer(recipe))):
        known = f"docker compose, {', '.join(RECIPES)}"
        raise UsageError(
            f"unknown recipe {recipe!r}: choose from {known}; a wrapper script must have one of these names, as in "
            "./bin/docker"
        )
    return [tools[0], *(each for each in tools[1:] if not _OPTION.search(recipe[: each.start()]))][-1]


def _replaced(template: str, values: Mapping[str, str]) -> str:
    return _PLACEHOLDER.sub(lambda match: values.get(match[1], match[0]), template)
