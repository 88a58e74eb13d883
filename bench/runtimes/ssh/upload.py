"""Packs the code that a host needs: Splitbrain and installed adapters, and the bundle of the user's project."""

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

from ...definition.test import Test
from ...definition.user_files import UserFile, is_in_project
from ..bundle import Bundle, bundle_of

PACKAGE: Final = __package__.partition(".")[0]
PARTS: Final = ("support", "compat", "histories", "checkers", "systems", "nemesis", "bench", "reports")


@dataclass(frozen=True)
class Upload:
    """`installed` is a ZIP file of modules, which is sent for each run. Hosts cache the bundle."""

    installed: bytes
    bundle: Bundle


def upload_for(test: Test, tested: System) -> Upload:
    """Packages are sent with all their modules, because they may import each other dynamically."""
    modules = [tested.deploy.__module__]
    if tested.database is not None:
        declaring = os.path.basename(test.system.rpartition(":")[0]).removesuffix(".py")
        modules += [declaring, type(tested.database).__module__]
    packages = sorted({name.partition(".")[0] for name in modules} - {PACKAGE, ""})
    users = [source for package in packages for source in _sources(package)]
    ours = [*_sources(PACKAGE, "*.py"), *(source for part in PARTS for source in _sources(f"{PACKAGE}.{part}"))]
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as archive:
        for name, path in (*ours, *((name, path) for name, path in users if not is_in_project(path))):
            archive.write(path, name)
    # An absolute path or a bare name in --binary means a program on the host.
    local = tuple((name, path) for name, path in test.binaries if os.sep in path and not os.path.isabs(path))
    files = [UserFile(path.parents[name.count("/")], name) for name, path in users if path.match(name)]
    return Upload(buffer.getvalue(), bundle_of([replace(test, binaries=local)], files))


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
