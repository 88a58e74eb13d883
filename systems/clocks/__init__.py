"""Logical clocks with causal broadcast, and physical clock synchronization (Cristian, Berkeley)."""

from .systems import berkeley, causal_broadcast, cristian

__all__ = ["berkeley", "causal_broadcast", "cristian"]
