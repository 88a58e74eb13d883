"""Python environments with only the packages that the manual asks for. The tests' own has many more."""

import sysconfig
import venv
from collections.abc import Iterator
from importlib.metadata import distribution
from pathlib import Path

from packaging.requirements import Requirement

import splitbrain

ROOT = Path(__file__).resolve().parents[2]
"""The repository."""


def python_with(folder: Path, *requirements: str) -> Path:
    """Create a virtual environment with links to these installed packages and their dependencies. Return its Python."""
    venv.create(folder, symlinks=True)
    needed = {package for text in requirements for package in _with_dependencies(Requirement(text))}
    for package in map(distribution, needed - {"splitbrain"}):
        for name in {file.parts[0] for file in package.files} - {"..", "__pycache__"}:
            link = _site_packages(folder) / name
            if not link.exists():  # Packages may share a namespace.
                link.symlink_to(package.locate_file(name))
    return folder / "bin" / "python"


def python_with_splitbrain(folder: Path, extra: str) -> Path:
    """Create the environment of `pip install 'splitbrain[extra]'`, with the code under test. Return its Python."""
    python = python_with(folder, f"splitbrain[{extra}]")
    (_site_packages(folder) / "splitbrain.pth").write_text(f"{Path(splitbrain.__file__).parents[1]}\n")
    return python


def _site_packages(folder: Path) -> Path:
    return Path(sysconfig.get_path("purelib", "venv", {"base": folder, "platbase": folder}))


def _with_dependencies(requirement: Requirement) -> Iterator[str]:
    yield requirement.name
    for dependency in map(Requirement, distribution(requirement.name).requires or ()):
        extras = requirement.extras or {""}
        if dependency.marker is None or any(dependency.marker.evaluate({"extra": extra}) for extra in extras):
            yield from _with_dependencies(dependency)
