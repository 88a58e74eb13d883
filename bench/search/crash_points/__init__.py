"""Injects faults at specific points of a server's execution. Start at strategy.py."""
