"""Selects the targets of faults, and injects them through a runtime's primitives. Start at injector.py."""
