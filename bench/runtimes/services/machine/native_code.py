"""Finds the libraries of a service that escape the simulation: by random numbers in native code, or by assertions.

A *shared* package is an installed library, of which all nodes use one copy. The assertion SDK is that of Antithesis.
"""

import sys
from collections.abc import Iterable, Iterator
from functools import cache
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Final

from .modules import SDK_PACKAGE, SPLITBRAIN_PACKAGE, is_shared

RANDOMNESS_SYMBOLS: Final = (
    b"getrandom",
    b"getentropy",
    b"/dev/urandom",
    b"arc4random",
    b"RAND_bytes",
    b"random_device",
)
"""Strings in a native extension that suggest that it uses the machine's randomness."""
FFI_PACKAGES: Final = {"ctypes", "cffi"}
"""With these a program can call any native code."""


def unseeded(imports: Iterable[str]) -> tuple[str, ...]:
    """Return the packages, among these imports and their dependencies, that may use unseeded native randomness."""
    packages = {name.partition(".")[0] for name in imports}
    random_packages = {package for package, is_random, _ in _libraries(packages) if is_random}
    return tuple(sorted(random_packages | (packages & FFI_PACKAGES)))


def with_assertions(imports: Iterable[str]) -> list[str]:
    """Return the shared packages that use the assertion SDK, which needs a separate copy per node."""
    packages = {name.partition(".")[0] for name in imports}
    return sorted(package for package, _, used in _libraries(packages) if SDK_PACKAGE in used)


def _libraries(packages: set[str]) -> Iterator[tuple[str, bool, set[str]]]:
    """Yield each shared package among these and their dependencies, with the result of `_inspect`."""
    waiting = packages
    seen = {SPLITBRAIN_PACKAGE, "uvloop", *sys.stdlib_module_names}  # uvloop never runs in a node
    while waiting := waiting - seen:
        package = waiting.pop()
        seen.add(package)
        if package in sys.modules and is_shared(sys.modules[package]):
            is_random, dependencies = _inspect(package, len(sys.modules))
            waiting |= dependencies
            yield package, is_random, dependencies


@cache
def _inspect(package: str, loaded: int) -> tuple[bool, set[str]]:
    """Return whether a package uses native randomness, and its dependencies. `loaded` only invalidates the cache."""
    modules = [module for name, module in [*sys.modules.items()] if name.partition(".")[0] == package]
    namespaces = [getattr(module, "__dict__", {}) for module in modules]
    used = set()
    for value in [value for namespace in namespaces for value in namespace.values()]:
        if type(value) is ModuleType:
            used.add(value.__name__)
        elif issubclass(type(value), type | FunctionType | BuiltinFunctionType):
            used.add(str(getattr(value, "__module__", "")))
    is_random = any(_uses_randomness(str(namespace.get("__file__"))) for namespace in namespaces)
    return is_random, {name.partition(".")[0] for name in used}


@cache
def _uses_randomness(file: str) -> bool:
    code = Path(file).read_bytes() if file.endswith(tuple(EXTENSION_SUFFIXES)) else b""
    return any(source in code for source in RANDOMNESS_SYMBOLS)
