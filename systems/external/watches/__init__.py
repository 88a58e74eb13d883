"""Shared code for the `watch` workload. Database-specific code is in each adapter's `watch.py`."""
