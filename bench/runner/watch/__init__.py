"""Watches that the system makes progress while faults are injected."""
