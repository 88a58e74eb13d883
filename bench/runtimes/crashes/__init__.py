"""Describes crashes (crash.py), and finds the failures that a server logs and survives (watcher.py)."""
