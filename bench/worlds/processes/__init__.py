"""Starts, watches, limits and cleans up processes on this machine."""
