"""Replacements for Python's functions that a simulated node calls. Each gets the node's machine as first argument."""
