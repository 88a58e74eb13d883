"""Finds the files of a compose project, parses them, and merges them by the rules of the Compose Specification."""

import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml

from splitbrain.errors import UsageError

DEFAULT_FILE_NAMES: Final = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
OVERRIDE_FILE_NAMES: Final = (
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
)
"""Compose adds the first of these that exists to a file with a usual name."""
REPLACED_LISTS: Final = ("command", "entrypoint", "test")
"""A later file replaces these lists. It adds to all others."""
RESET, OVERRIDE = "!reset", "!override"  # YAML tags that remove an earlier value, or replace it without merging


class _Tagged(NamedTuple):
    tag: str
    value: Any


class _Loader(yaml.SafeLoader):
    """Loads all scalars except null as strings. YAML 1.1 would parse `no` as false and `22:22` as a number."""

    yaml_implicit_resolvers = {  # noqa: RUF012
        letter: [(tag, pattern) for tag, pattern in rules if tag.endswith((":null", ":merge"))]
        for letter, rules in yaml.SafeLoader.yaml_implicit_resolvers.items()
    }

    def construct_tagged(self, node: yaml.Node) -> _Tagged:
        if isinstance(node, yaml.MappingNode):
            return _Tagged(node.tag, self.construct_mapping(node, deep=True))
        if isinstance(node, yaml.SequenceNode):
            return _Tagged(node.tag, self.construct_sequence(node, deep=True))
        return _Tagged(node.tag, node.value)


_Loader.add_constructor(RESET, _Loader.construct_tagged)
_Loader.add_constructor(OVERRIDE, _Loader.construct_tagged)


def files_of(path: Path, variables: Mapping[str, str]) -> list[Path]:
    """Return the files that `docker compose up` would read if they include `path`, and otherwise only `path`."""
    folder = path.absolute().parent
    path = path.absolute()
    names = variables.get("COMPOSE_FILE", "").split(variables.get("COMPOSE_PATH_SEPARATOR") or os.pathsep)
    for base in (folder, Path.cwd()):
        if path.resolve() in [(base / name).resolve() for name in names]:
            return [base / name for name in names if name]
    overrides = [
        folder / name for name in OVERRIDE_FILE_NAMES if path.name in DEFAULT_FILE_NAMES and (folder / name).is_file()
    ]
    return [path, *overrides[:1]]


def documents_in(text: str) -> list[dict[str, Any]]:
    """The documents of a file, for `merged`. Raises UsageError."""
    try:
        documents = [document for document in yaml.load_all(text, _Loader) if document is not None]
    except (yaml.YAMLError, RecursionError) as error:
        line = f" on line {mark.line + 1}" if (mark := getattr(error, "problem_mark", None)) else ""
        raise UsageError(f"invalid YAML{line}: {getattr(error, 'problem', error)}") from None
    if not all(isinstance(document, dict) for document in documents):
        raise UsageError("the file has no keys: a compose file begins with `services:`")
    return documents


def merged(documents: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Merge documents. Later ones override earlier ones."""
    whole: dict[str, Any] = {}
    for document in documents:
        whole = _merge(whole, document, ())
    return whole


def _merge(old: Any, new: Any, path: tuple[str, ...]) -> Any:
    """Merge two values at `path`, which is a sequence of keys such as `("services", "api", "environment")`."""
    if isinstance(new, _Tagged):
        return _merge(None, new.value, path)
    if new is None:
        # Null keeps the earlier value, except where it has a meaning: use the image's command, or the host's variable.
        is_variable = path[-2:-1] == ("environment",)
        return None if path[-1] in REPLACED_LISTS or is_variable else old

    is_service_key = len(path) == 3 and path[0] == "services"
    if old is not None and is_service_key:
        old, new = _long_form(path[-1], old), _long_form(path[-1], new)

    if isinstance(new, dict):
        earlier = old if isinstance(old, dict) else {}
        whole = earlier | {key: _merge(earlier.get(key), value, (*path, key)) for key, value in new.items()}
        return {key: value for key, value in whole.items() if not _is_reset(new.get(key))}
    if isinstance(new, list):
        inherited = old if isinstance(old, list) and path[-1] not in REPLACED_LISTS else []
        return inherited + [_merge(None, item, path) for item in new if not _is_reset(item)]
    return new


def _is_reset(value: object) -> bool:
    return isinstance(value, _Tagged) and value.tag == RESET


def _long_form(key: str, value: Any) -> Any:
    """Convert a service key to its long syntax, since two files may use different forms."""
    match key, value:
        case "environment", list():
            pairs = (str(entry).partition("=") for entry in value)
            return {name: text if sign else None for name, sign, text in pairs}
        case "depends_on", list():
            return {str(name): {"condition": "service_started", "required": True} for name in value}
        case "networks", list():
            return dict.fromkeys(map(str, value))
        case "build", str():
            return {"context": value}
        case "env_file" | "tmpfs", str():
            return [value]
    return value
