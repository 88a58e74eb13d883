"""Clusters that already run: their descriptions in URLs, cluster files and compose files."""
