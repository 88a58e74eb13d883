"""Reads the Python files of a solution, and imports them from memory."""

import builtins
from codecs import BOM_UTF16_BE, BOM_UTF16_LE
from collections.abc import Callable, Iterable, Mapping
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, Final

from splitbrain.errors import ContractError, UsageError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.systems.node import ClientNode, Context, Message, Node, Storage

MAX_SOLUTION_BYTES: Final = 1 << 20
"""The maximum size of all files of a solution, in bytes."""
TOO_LARGE: Final = f"the Python files exceed {MAX_SOLUTION_BYTES >> 20} MB: remove some"

STUDENT_API: Final = ModuleType("splitbrain")
"""The package as a solution sees it. It is the same outside the sandbox, so that `import *` gives the same names."""
vars(STUDENT_API).update(
    {exported.__name__: exported for exported in (ClientNode, Context, Invocation, Message, Node, Storage)}, Value=Value
)


def read_sources(folder: Path, provided_files: Iterable[Path]) -> dict[str, bytes]:
    """Return a solution's modules by name, including the lab's files. Raises UsageError if they cannot be used."""
    files = sorted(file for file in folder.glob("*.py") if file.stem.isidentifier())
    for file in files:
        if file.is_symlink() or not file.is_file():  # A link could lead to the secret, or to the reference.
            raise UsageError(f"{file} is not a regular file: replace it with one")
    if folder / "solution.py" not in files:
        raise UsageError(f"{folder} has no solution.py: begin with `splitbrain lab start LAB FOLDER`")
    if sum(file.stat().st_size for file in files) > MAX_SOLUTION_BYTES:
        raise UsageError(f"{folder}: {TOO_LARGE}")
    try:
        # The lab's files come last, and so replace a student's edited copies.
        return {file.stem: file.read_bytes() for file in (*files, *provided_files)}
    except OSError as error:
        raise UsageError(f"{error.filename} cannot be read: {error.strerror}") from None


class Importer(MetaPathFinder, Loader):
    """Imports modules from their sources. A file with a syntax error fails only when it is imported."""

    def __init__(self, sources: Mapping[str, bytes], print: Callable[..., None] = print) -> None:
        self._builtins = {**vars(builtins), "__import__": _import, "print": print}
        self.compiled: dict[str, CodeType | Exception] = {}
        for name, source in sources.items():
            try:
                if source.startswith((BOM_UTF16_LE, BOM_UTF16_BE)) or b"\0" in source[:2]:
                    raise ContractError(f"{name}.py is saved as UTF-16: save it as UTF-8")
                self.compiled[name] = compile(source, f"{name}.py", "exec", dont_inherit=True)
            except Exception as error:
                self.compiled[name] = error

    def find_spec(self, fullname: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(fullname, self) if fullname in self.compiled else None

    def exec_module(self, module: ModuleType) -> None:
        code = self.compiled[module.__name__]
        if isinstance(code, Exception):
            raise code
        vars(module)["__builtins__"] = self._builtins
        exec(code, vars(module))


def node_class(name: str, *, client: bool) -> type[Node]:
    """A class of the solution, or of another module if it is named like `given.Pinger`. Raises ContractError."""
    module, _, attribute = name.rpartition(".")
    solution = import_module("solution")
    candidate = getattr(import_module(module) if module else solution, attribute, None)
    base = ClientNode if client else Node
    if not (isinstance(candidate, type) and issubclass(candidate, base)):
        raise ContractError(f"solution.py needs a class {attribute}(splitbrain.{base.__name__})")
    return candidate


def _import(name: str, *arguments: Any, **options: Any) -> ModuleType:
    """`__import__` for student code: `splitbrain` is `STUDENT_API`, and its submodules are hidden."""
    if name.startswith(f"{STUDENT_API.__name__}."):
        package = ".".join(name.split(".")[:2])
        raise ModuleNotFoundError(f"a solution cannot import {package}: see the list in the handout", name=package)
    return STUDENT_API if name == STUDENT_API.__name__ else builtins.__import__(name, *arguments, **options)
