"""Reads Jepsen's histories and logs."""
