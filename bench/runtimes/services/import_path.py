"""The module and name of a user's function or class, by which each node imports its own copy."""

import sys
from dataclasses import dataclass
from functools import partial, reduce
from importlib import import_module
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from typing import Any

from splitbrain.errors import UsageError


@dataclass(frozen=True)
class ImportPath:
    """A qualified name in a module. `file` is the module's source file."""

    module: str
    name: str
    file: str | None

    def load(self) -> Any:
        """Import the object from the current node's copy of the module."""
        return reduce(getattr, self.name.split("."), self._import())

    def _import(self) -> Any:
        try:
            return import_module(self.module)
        except ModuleNotFoundError as error:
            # Continue only if the module itself or a parent package is missing, and not one of its imports.
            if self.file is None or not f"{self.module}.".startswith(f"{error.name}."):
                raise
        # It was loaded by its file, as pytest does with --import-mode=importlib.
        spec: Any = spec_from_file_location(self.module, self.file)
        module = sys.modules[self.module] = module_from_spec(spec)
        spec.loader.exec_module(module)
        return module

    def __str__(self) -> str:
        return f"{self.module}.{self.name}"


def import_path_of(target: Any, parameter: str) -> ImportPath:
    """Return the import path of a function or class. Raise UsageError if it has none, as for a nested function."""
    module, name = getattr(target, "__module__", None), getattr(target, "__qualname__", None)
    if not callable(target) or not module or not name or isinstance(target, partial):
        raise UsageError(f"{parameter} is a {type(target).__name__}: pass a module-level function or class")
    if "<" in name:  # <locals> or <lambda>
        raise UsageError(f"{parameter} is {name}, which cannot be imported: define it at module level")
    file = getattr(sys.modules.get(module), "__file__", None)
    if module == "__main__":
        if file is None:
            raise UsageError(
                f"{parameter} has no source file: define it in a module, because each node imports its own copy"
            )
        module = Path(file).stem  # Nodes share `__main__`, so they import the script by its file name.
    return ImportPath(module, name, file)
