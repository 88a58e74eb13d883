"""Packs the code that a host needs into an archive: Splitbrain, and the package of the system under test."""

import importlib
import io
import zipfile
from pathlib import Path
from typing import Final

from splitbrain.systems.system import System

PACKAGE: Final = __package__.partition(".")[0]
PARTS: Final = ("support", "histories", "checkers", "systems", "nemesis", "bench", "reports")


def archive(tested: System, *further: str) -> bytes:
    """A ZIP file of all modules that a server of the system is made of, and the packages of `further` modules."""
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as made:
        _add(made, PACKAGE, links=False)
        for part in PARTS:
            _add(made, f"{PACKAGE}.{part}")
        for module in sorted({name.partition(".")[0] for name in (tested.deploy.__module__, *further)} - {PACKAGE, ""}):
            _add(made, module)
    return buffer.getvalue()


def _add(made: zipfile.ZipFile, name: str, *, links: bool = True) -> None:
    """Add a package with all that is in it, or a module; without `links` nothing below other folders."""
    module = importlib.import_module(name)
    place = name.replace(".", "/")
    if not hasattr(module, "__path__"):
        made.write(str(module.__file__), f"{place}.py")
        return
    for folder in module.__path__:
        for path in sorted(Path(folder).glob("**/*.py" if links else "*.py")):
            made.write(path, f"{place}/{path.relative_to(folder)}")
