"""Packs the code that a host needs: Splitbrain, its dependencies, installed adapters, and the user's bundle."""

import importlib
import io
import os
import zipfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from splitbrain.systems.system import System

from ...definition.python_files import locate
from ...definition.test import Test
from ...definition.user_files import UserFile, is_in_project
from ..bundle import Bundle, bundle_of
from .agent import LIBRARY_FOLDER

PACKAGE: Final = __package__.partition(".")[0]
SUBPACKAGES: Final = ("support", "histories", "checkers", "systems", "nemesis", "bench", "reports")
LIBRARIES: Final = ("cloudpickle", "h11", "msgspec", "tblib")
"""The dependencies that Splitbrain imports on a host. Only msgspec is compiled, so the agent checks that it loads."""


@dataclass(frozen=True)
class Upload:
    """`installed` is a ZIP file of modules, which is sent for each run. Hosts cache the bundle."""

    installed: bytes
    bundle: Bundle


def upload_for(test: Test, tested: System) -> Upload:
    """Packages are sent with all their modules, because they may import each other dynamically."""
    user_sources = [source for package in _user_packages(test, tested) for source in _sources(package)]
    installed = list(_sources(PACKAGE, "*.py"))
    installed += [source for part in SUBPACKAGES for source in _sources(f"{PACKAGE}.{part}")]
    library_files = [file for library in LIBRARIES for file in (*_sources(library), *_sources(library, "*.so"))]
    installed += [(f"{LIBRARY_FOLDER}/{name}", path) for name, path in library_files]
    installed += [(name, path) for name, path in user_sources if not is_in_project(path)]

    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as archive:
        for name, path in installed:
            archive.write(path, name)

    # An absolute path or a bare name in --binary means a program on the host.
    local_binaries = tuple((name, path) for name, path in test.binaries if os.sep in path and not os.path.isabs(path))
    # Split each path into import root and name: /app/src/store/server.py is store/server.py in /app/src.
    files = [UserFile(path.parents[name.count("/")], name) for name, path in user_sources if path.match(name)]
    return Upload(buffer.getvalue(), bundle_of([replace(test, binaries=local_binaries)], files))


def _user_packages(test: Test, system: System) -> list[str]:
    """Return the top-level packages, other than Splitbrain, that define the system or its adapter."""
    modules = [system.deploy.__module__]
    if system.database is not None:
        # "adapters/mydb.py:system" is declared in the module "mydb".
        declaring_module = test.system.rpartition(":")[0]
        if declaring_module.endswith(".py"):
            declaring_module = locate(declaring_module).name
        modules += [declaring_module, type(system.database).__module__]
    return sorted({name.partition(".")[0] for name in modules} - {PACKAGE, ""})


def _sources(name: str, pattern: str = "**/*.py") -> Iterator[tuple[str, Path]]:
    """The files of a module or package, each with its name in an archive."""
    module = importlib.import_module(name)
    archive_path = name.replace(".", "/")
    if not hasattr(module, "__path__"):
        yield f"{archive_path}.py", Path(str(module.__file__)).absolute()
        return
    for folder in module.__path__:
        for path in sorted(Path(folder).glob(pattern)):
            yield f"{archive_path}/{path.relative_to(folder)}", path.absolute()
