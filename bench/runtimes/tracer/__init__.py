"""Runs unmodified programs in virtual time, one thread at a time. README.md says how."""
