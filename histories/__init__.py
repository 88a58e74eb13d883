"""Histories of operations and events, and the files in which they are stored."""
