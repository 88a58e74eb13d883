"""Latency, coverage and search cost."""
