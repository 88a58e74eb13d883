"""Runtimes execute a system's servers: in a simulator, or as local or remote processes."""
