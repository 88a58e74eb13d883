"""Lazy loading: imports code named as `module:attribute` on first use."""

from importlib import import_module
from typing import Any


def resolve(reference: str, package: str | None = None) -> Any:
    """The attribute with this name, such as `splitbrain.systems.raft:system`, or `.queues:queue` in a package.

    Write such names as one string, because tests/test_layout.py finds them in the source and resolves each.
    """
    module, _, attribute = reference.partition(":")
    return getattr(import_module(module, package), attribute)
