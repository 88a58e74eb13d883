"""A multi-version store whose transactions have a selectable isolation level."""

from .system import system

__all__ = ["system"]
