"""Keeps the released path of a module working after the module has moved into a folder."""

import sys
from collections.abc import Mapping
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType


def keep_old_paths(package: str, moved: Mapping[str, str]) -> None:
    """Let `package.NAME` import `package.FOLDER.NAME`. `moved` maps each folder to its space-separated names."""
    aliases = {f"{package}.{name}": f"{package}.{folder}.{name}" for folder in moved for name in moved[folder].split()}
    alias_modules(aliases)


def alias_modules(aliases: Mapping[str, str]) -> None:
    """Make each old module name import the new module. The parent package of an old name must exist or be listed."""
    sys.meta_path.append(_AliasImporter(aliases))


class _AliasImporter:
    """A finder and loader for Python's import system. The module at an old path has the names of the moved one."""

    def __init__(self, aliases: Mapping[str, str]) -> None:
        self._aliases = aliases

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in self._aliases:
            return None
        return ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Return None, so that Python creates an ordinary module."""

    def exec_module(self, module: ModuleType) -> None:
        moved = import_module(self._aliases[module.__name__])
        for name in dir(moved):
            if f"{module.__name__}.{name}" in self._aliases:
                continue
            if name == "__all__" or not name.startswith("__"):
                setattr(module, name, getattr(moved, name))
