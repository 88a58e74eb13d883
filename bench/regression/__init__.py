"""Runs a stored test again, and decides whether its failure is gone. Start at stored_test.py."""
