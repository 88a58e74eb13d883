"""Writes regression tests, and decides whether a stored test's failure is gone. Start at stored_test.py."""
