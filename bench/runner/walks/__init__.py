"""Runs walks: short steps that each change the faults, send a few requests, and wait for an event."""
