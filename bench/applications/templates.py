"""Finds the test programs of an application. A template is a folder of them, with the prefixes of Antithesis.

`first_` programs run before the faults. Drivers and `anytime_` programs run during them, `eventually_` and `finally_`
programs afterwards, and `helper_` files never. docs/how-to/applications.md has the rules.
"""

import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path, PurePosixPath
from typing import Final

from splitbrain.errors import UsageError

from .container import Container
from .layers import resolve_in_root

FIRST, EVENTUALLY, FINALLY = "first_", "eventually_", "finally_"
PARALLEL, SERIAL, SINGLETON, ANYTIME = "parallel_driver_", "serial_driver_", "singleton_driver_", "anytime_"
UNDER_FAULTS: Final = (PARALLEL, SERIAL, SINGLETON, ANYTIME)
PREFIXES: Final = (FIRST, *UNDER_FAULTS, EVENTUALLY, FINALLY)
HELPER: Final = "helper_"
CONTAINER_TEMPLATES_FOLDER: Final = "/opt/antithesis/test/v1"
"""The folder of the templates in the container of a service."""
HOST_SERVICE: Final = ""
"""The pseudo-service that runs the tests stored next to the compose file."""


@dataclass(frozen=True)
class TestProgram:
    """A program at `path` in the container of `service`. `file` is its host path."""

    service: str
    path: str
    file: Path


Template = Mapping[str, TestProgram]
"""Test programs, keyed and sorted by name."""


def templates_of(folder: Path, containers: Mapping[str, Container]) -> dict[str, Template]:
    """The templates in a folder of the project and in the services, by their names.

    The folder may be a template itself. Raises UsageError for a test program that cannot be run, and for a program
    among the tests whose name has no prefix.
    """
    templates: dict[str, dict[str, TestProgram]] = {}
    found = list(_in_folder(folder))
    for service in containers:
        found += _in_service(service, containers)

    with_tests = {template for template, program in found if PurePosixPath(program.path).name.startswith(PREFIXES)}
    for template, program in found:
        name = PurePosixPath(program.path).name
        if not name.startswith(PREFIXES):
            is_among_tests = template in with_tests or (with_tests and program.file.parent == folder)
            if is_among_tests and os.access(program.file, os.X_OK):
                raise UsageError(_unprefixed_message(program.path, name))
            continue
        if not os.access(program.file, os.X_OK):
            raise UsageError(f"the test {program.path} cannot be run: make it executable with `chmod +x`")
        programs = templates.setdefault(template, {})
        programs[f"{name} in {program.service}" if name in programs else name] = program
    return {name: dict(sorted(programs.items())) for name, programs in sorted(templates.items())}


def names_with_prefix(template: Template, *prefixes: str) -> list[str]:
    """The names of the programs that have one of these prefixes."""
    return [name for name in template if name.startswith(prefixes)]


def _unprefixed_message(path: str, name: str) -> str:
    (prefix,) = get_close_matches(name[: len(EVENTUALLY)], PREFIXES, 1, cutoff=0)
    return f"{path} would never run: start its name with a prefix such as {prefix}, or with {HELPER} if it is no test"


def _in_folder(folder: Path) -> Iterator[tuple[str, TestProgram]]:
    for file in (*sorted(folder.glob("*")), *sorted(folder.glob("*/*"))):
        if _may_be_test(file.parent.name, file.name, file):
            yield file.parent.name, TestProgram(HOST_SERVICE, str(file), file)


def _in_service(service: str, containers: Mapping[str, Container]) -> Iterator[tuple[str, TestProgram]]:
    container = containers[service]
    for template in _names_in(container, CONTAINER_TEMPLATES_FOLDER):
        for name in _names_in(container, f"{CONTAINER_TEMPLATES_FOLDER}/{template}"):
            path = f"{CONTAINER_TEMPLATES_FOLDER}/{template}/{name}"
            if (file := _host_path(container, path)) and _may_be_test(template, name, file):
                yield template, TestProgram(service, path, file)


def _may_be_test(template: str, name: str, file: Path) -> bool:
    return not name.startswith((HELPER, ".")) and not template.startswith((HELPER, "__pycache__")) and not file.is_dir()


def _names_in(container: Container, folder: str) -> list[str]:
    """List a folder as the container will see it, including mount points, without starting the container."""
    host_path = _host_path(container, folder)
    targets = (PurePosixPath(mount.target) for mount in container.mounts)
    mounted = {target.relative_to(folder).parts[0] for target in targets if PurePosixPath(folder) in target.parents}
    return sorted({*mounted, *(os.listdir(host_path) if host_path and host_path.is_dir() else ())})


def _host_path(container: Container, path: str) -> Path | None:
    """Return the host path of a container file that comes from the image or a bind mount."""
    # Parents are listed first, so this finds the innermost mount. A `folder` entry mounts nothing.
    mounts = (mount for mount in reversed(container.mounts) if mount.kind != "folder")
    mount = next(mount for mount in mounts if PurePosixPath(path).is_relative_to(mount.target))
    if mount.kind not in ("copy", "disk", "file") or not mount.source:
        return None
    return resolve_in_root(Path(mount.source), PurePosixPath(path).relative_to(mount.target))
