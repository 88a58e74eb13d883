"""Finds a run's failures, and measures whether it tested enough. Start at observations.py and inconclusive.py."""
