"""Runs the jobs of a campaign plan in workers, and stores one result row per job."""
