"""Finds failures that a server logs and survives, such as a recovered panic or a data race. Start at watcher.py."""
