"""Runs the jobs of a plan in workers, and stores a row for each."""
