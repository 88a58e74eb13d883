"""The real-time runtime for Python nodes: each server is a process, and messages travel over TCP."""
