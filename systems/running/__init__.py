"""Describes existing clusters from URLs, cluster files and compose files."""
