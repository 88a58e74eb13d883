"""Builds the trace of a run, and selects its key events."""
