"""Reads namespaces that have lazy imports, and hides ours from tools that would resolve them.

These are the tools that read each name that `dir` lists. pytest does so for a plug-in. freezegun does so for all
loaded modules, after it has replaced `datetime`: that would import the code of every feature with a false clock, and
pandas then crashes.

The pytest plug-in loads this module, so it imports only modules that are already loaded.
"""

import sys
from functools import partial
from types import LazyImportType


def value_of(namespace: dict[str, object], name: str) -> object:
    """Return a global variable, or None. A lazy import is resolved now, unless its package cannot be imported."""
    if isinstance(pending := namespace.get(name), LazyImportType):
        try:
            namespace[name] = pending.resolve()
        except Exception:  # The code that uses the name gets this error again.
            return None
    return namespace.get(name)


def unresolved(namespace: dict[str, object]) -> list[str]:
    """Return the names of a module's lazy imports that have not been used yet."""
    return sorted(name for name, value in namespace.items() if isinstance(value, LazyImportType))


def resolved(namespace: dict[str, object]) -> list[str]:
    return list(namespace.keys() - unresolved(namespace))


def package_dir(namespace: dict[str, object]) -> list[str]:
    """List the names of the package `splitbrain`. For freezegun, hide the unresolved names of all our modules.

    freezegun visits modules in the order of their import, so it reaches the package before the modules in it.
    """
    caller = sys._getframe(1).f_back
    if caller is None or caller.f_globals.get("__package__") != "freezegun":
        return list(namespace)
    for name, module in sys.modules.copy().items():
        if name.startswith("splitbrain.") and module is not None:
            setattr(module, "__dir__", partial(resolved, vars(module)))  # noqa: B010
    return resolved(namespace)
