"""Chooses the checkers for a history, and runs them in stages."""
