"""Imports code that is named as `module:attribute`, where a `lazy import` cannot be used.

A table of lazily imported names would resolve all of them. An import from a higher layer would join the layers into one
cycle for the type checker.
"""

from importlib import import_module
from typing import Any


def resolve(reference: str, package: str | None = None) -> Any:
    """The attribute with this name, such as `splitbrain.systems.raft:system`, or `.queues:queue` in a package.

    Write such names as one string, because tests/test_layout.py finds them in the source and resolves each.
    """
    module, _, attribute = reference.partition(":")
    return getattr(import_module(module, package), attribute)
