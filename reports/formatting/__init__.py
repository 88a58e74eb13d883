"""Formats values, times and labels for all outputs."""
