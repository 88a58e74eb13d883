"""Counts rows, and groups their failures by cause."""
