"""Finds the containers that Docker Compose has made of a file, by their labels. Only Compose reads the file."""

import json
import os
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from splitbrain.errors import UsageError

from .engine import Container, Engine
from .settings import read_text

EXTENSION: Final = "x-splitbrain"
"""The key under which a compose file may have anything that a cluster file has."""
OF_SIMULATOR: Final = ("environment", "tests", "within", "images")
"""Its keys that only the simulator reads (bench/applications/compose_file.py)."""


def project_of(path: Path, containers: Sequence[Container], name: str) -> list[Container]:
    """The containers of the project that runs this file. If it runs more than once, `name` must say which is meant."""
    ours = [each for each in containers if path.resolve() in map(Path.resolve, files_of(each))]
    running = sorted({each.label("project") for each in ours if each.runs})
    if not running:
        raise UsageError(
            f"none of this file's containers are running: start them with `docker compose -f {path.name} up -d`"
        )
    if name not in running and (name or len(running) > 1):
        projects = f"the project{'s' * (len(running) > 1)} {' and '.join(running)}{name and f', not as {name}'}"
        raise UsageError(f"it runs as {projects}: choose one, as in COMPOSE_PROJECT_NAME={running[-1]}")
    return members_of(name or running[0], containers)


def members_of(project: str, containers: Sequence[Container]) -> list[Container]:
    """The containers of a project, except those that `docker compose run` has made."""
    found = (each for each in containers if each.label("project") == project and each.label("oneoff") != "True")
    return sorted(found, key=lambda each: (each.label("service"), each.name))


def named(containers: Sequence[Container]) -> dict[str, Container]:
    """The containers by the names of their services. Replicas also have their numbers, as in `db-2`."""
    replicas = Counter(each.label("service") for each in containers)

    def name(container: Container) -> str:
        service = container.label("service")
        return f"{service}-{container.label('container-number')}" if replicas[service] > 1 else service

    by_service = {name(each): each for each in containers}
    return by_service if len(by_service) == len(containers) else {each.name: each for each in containers}


def files_of(container: Container) -> list[Path]:
    """The compose files from which the container was made."""
    directory = Path(container.label("project.working_dir"))
    return [directory / name for name in container.label("project.config_files").split(",") if name]


def extension_of(engine: Engine, files: Sequence[Path], variables: str = "") -> dict[str, Any]:
    """The content of `x-splitbrain` in these files. `variables` names the files of `--env-file`, with commas."""
    if not any(os.path.isfile(file) and EXTENSION in read_text(file) for file in files):
        return {}
    options = [f"--file={file}" for file in files] + [f"--env-file={file}" for file in variables.split(",") if file]
    printed = engine.ask("compose", *options, "config", "--format", "json")
    extension = json.loads(printed.replace(b"$$", b"$")).get(EXTENSION) or {}  # Compose doubles each dollar sign
    if not isinstance(extension, dict):
        raise UsageError(f"{EXTENSION} must be a mapping with the keys of a cluster file")
    return split_extension(extension)[1]


def split_extension(extension: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """The keys for the simulator, and the others. An option of the simulator has a list of values."""
    simulated = {key: value for key, value in extension.items() if key in OF_SIMULATOR}
    others = {key: value for key, value in extension.items() if key not in OF_SIMULATOR}
    if isinstance(options := extension.get("options"), dict):
        simulated["options"] = {name: value for name, value in options.items() if isinstance(value, list)}
        others["options"] = {name: value for name, value in options.items() if not isinstance(value, list)}
        if not others["options"]:
            del others["options"]
    return simulated, others
