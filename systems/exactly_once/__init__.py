"""A server that executes every request exactly once, despite lost, duplicated and reordered messages."""

from .system import system

__all__ = ["system"]
