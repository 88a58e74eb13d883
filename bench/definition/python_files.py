"""Decides how to import a Python file or package that the user names by its path.

    path                    content                 module          import root
    tests/store.py                                  store           tests
    src/kv/system.py        from .server import …   kv.system       src
    src/kv/__init__.py                              kv              src

A file belongs to its package only if it depends on it. Any other file is a *script*, as for `python FILE`, because
folders such as `tests` often have an `__init__.py` that their files do not rely on.
"""

import ast
import os
import sys
import warnings
from dataclasses import dataclass
from functools import lru_cache
from importlib.util import find_spec
from pathlib import Path
from typing import Final

PACKAGE_FILE: Final = "__init__.py"


@dataclass(frozen=True)
class ModuleLocation:
    """The module `name` is found in the folder `root`. A script may also import a package from `package_root`."""

    name: str
    root: Path
    package_root: Path | None = None


def locate(path: str) -> ModuleLocation:
    """Return the location of a Python file, without running it."""
    file = Path(os.path.abspath(path))
    try:
        source = _summarize(file.read_bytes())
    except OSError, SyntaxError, ValueError:  # The import reports these.
        source = _Source()

    root = _package_root(file, source)
    folders = file.parent.relative_to(root).parts
    if file.name == PACKAGE_FILE:
        return ModuleLocation(".".join(folders), root)
    if not folders:
        return ModuleLocation(file.stem, root)

    if not source.levels:
        neighbors = {each.stem for each in file.parent.glob("*.py")}
        # A neighbor such as `types.py` can be imported only through its package.
        needs_package = source.imports(root / folders[0]) or not neighbors.isdisjoint(sys.stdlib_module_names)
        if not needs_package:
            return ModuleLocation(file.stem, file.parent)
        # A message's delays depend on the name of its module, and stored runs have imported this file as a script.
        if source.defines_messages or not neighbors.isdisjoint(source.imported - {folders[0]}):
            return ModuleLocation(file.stem, file.parent, package_root=root)
    return ModuleLocation(".".join((*folders, file.stem)), root)


def is_package(path: str) -> bool:
    return bool(path) and os.path.isfile(os.path.join(path, PACKAGE_FILE))


def with_package_file(reference: str) -> str:
    """Replace a package's folder by its file: `src/kv:system` becomes `src/kv/__init__.py:system`."""
    module, _, attribute = reference.rpartition(":")
    if module.isidentifier() or not is_package(module):
        return reference
    return f"{Path(module, PACKAGE_FILE).as_posix()}:{attribute}"


@dataclass(frozen=True)
class _Source:
    levels: int = 0  # the most leading dots of a required import
    imported: frozenset[str] = frozenset()  # top-level names, outside the standard library
    defines_messages: bool = False

    def imports(self, package: Path) -> bool:
        """Whether it imports this folder by name. In `adapters/redis/`, `import redis` means the installed driver."""
        if package.name not in self.imported:
            return False
        found = find_spec(package.name)
        return found is None or found.origin is None or Path(found.origin).parent.resolve() == package.resolve()


@lru_cache(maxsize=64)
def _summarize(source: bytes) -> _Source:
    with warnings.catch_warnings(action="ignore"):  # The user sees these when the file is imported.
        nodes = [*ast.walk(ast.parse(source))]
    # A script may try a relative import first, or have one for the type checker.
    optional = {inner for node in nodes if isinstance(node, ast.Try | ast.If) for inner in ast.walk(node)}
    levels = 0
    modules: list[str] = []
    defines_messages = False
    for node in nodes:
        match node:
            case ast.Import(names):
                modules += [each.name for each in names]
            case ast.ImportFrom(str(module), level=0):
                modules.append(module)
            case ast.ImportFrom(level=level) if node not in optional:
                levels = max(levels, level)
            case ast.ClassDef(bases=bases):
                defines_messages |= any(ast.unparse(base).endswith("Message") for base in bases)
    imported = frozenset(module.partition(".")[0] for module in modules) - sys.stdlib_module_names
    return _Source(levels, imported, defines_messages)


def _package_root(file: Path, source: _Source) -> Path:
    """Return the folder above the file's outermost package. A relative import implies one without `__init__.py`."""
    root = file.parent
    for depth, folder in enumerate(file.parents):
        is_implied = depth < source.levels or (depth == 0 and file.name == PACKAGE_FILE)
        if not is_implied and not (folder.name.isidentifier() and is_package(str(folder))):
            break
        root = folder.parent
        if depth + 1 >= source.levels and source.imports(folder):  # Then it is a top-level package.
            break
    return root
