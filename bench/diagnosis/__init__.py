"""Finds out why a run failed, by running it again."""
