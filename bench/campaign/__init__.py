"""Campaigns plan many tests, run them on all cores, store their results, and group their failures by cause."""
