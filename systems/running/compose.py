"""Finds the containers of a compose file by their labels. Parsing the file is left to Docker Compose."""

import json
import os
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from splitbrain.errors import UsageError
from splitbrain.support.encoding import read_text

from .engine import Container, Engine

EXTENSION: Final = "x-splitbrain"
"""The compose file key under which any cluster file key may appear."""
OF_SIMULATOR: Final = ("environment", "tests", "within", "images", "expiry", "fail_on_log", "ignore_in_log")
"""The extension's keys that only the simulator reads (bench/applications/compose_file.py)."""


def project_of(path: Path, containers: Sequence[Container], name: str) -> list[Container]:
    """Return the containers of the project that runs this file. If several projects do, `name` must select one."""
    from_file = [each for each in containers if path.resolve() in map(Path.resolve, files_of(each))]
    running = sorted({each.label("project") for each in from_file if each.runs})
    if not running:
        raise UsageError(
            f"none of this file's containers are running: start them with `docker compose -f {path.name} up -d`"
        )
    # Either the requested project is not running, or none was requested ("") and several are.
    if name not in running and (name or len(running) > 1):
        projects = f"the project{'s' * (len(running) > 1)} {' and '.join(running)}{name and f', not as {name}'}"
        raise UsageError(f"it runs as {projects}: choose one, as in COMPOSE_PROJECT_NAME={running[-1]}")
    return members_of(name or running[0], containers)


def members_of(project: str, containers: Sequence[Container]) -> list[Container]:
    """Return a project's containers, except one-off containers from `docker compose run`."""
    members = (each for each in containers if each.label("project") == project and each.label("oneoff") != "True")
    return sorted(members, key=lambda each: (each.label("service"), each.name))


def named(containers: Sequence[Container]) -> dict[str, Container]:
    """Key the containers by service, numbering replicas as in `db-2`. If these collide, use container names."""
    replicas = Counter(each.label("service") for each in containers)

    def name(container: Container) -> str:
        service = container.label("service")
        return f"{service}-{container.label('container-number')}" if replicas[service] > 1 else service

    by_service = {name(each): each for each in containers}
    return by_service if len(by_service) == len(containers) else {each.name: each for each in containers}


def files_of(container: Container) -> list[Path]:
    """Return the compose files from which the container was created."""
    directory = Path(container.label("project.working_dir"))
    return [directory / name for name in container.label("project.config_files").split(",") if name]


def extension_of(engine: Engine, files: Sequence[Path], variables: str = "") -> dict[str, Any]:
    """Return the cluster keys under `x-splitbrain`. `variables` is a comma-separated list of `--env-file` paths."""
    if not any(os.path.isfile(file) and EXTENSION in read_text(file) for file in files):
        return {}
    options = [f"--file={file}" for file in files] + [f"--env-file={file}" for file in variables.split(",") if file]
    output = engine.ask("compose", *options, "config", "--format", "json")
    extension = json.loads(output.replace(b"$$", b"$")).get(EXTENSION) or {}  # Compose doubles each dollar sign
    if not isinstance(extension, dict):
        raise UsageError(f"{EXTENSION} must be a mapping with the keys of a cluster file")
    return split_extension(extension)[1]


def split_extension(extension: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Split the extension into (simulator keys, cluster keys). An option with a list value is for the simulator."""
    simulated = {key: value for key, value in extension.items() if key in OF_SIMULATOR}
    others = {key: value for key, value in extension.items() if key not in OF_SIMULATOR}
    if isinstance(options := extension.get("options"), dict):
        simulated["options"] = {name: value for name, value in options.items() if isinstance(value, list)}
        others["options"] = {name: value for name, value in options.items() if not isinstance(value, list)}
        if not others["options"]:
            del others["options"]
    return simulated, others
