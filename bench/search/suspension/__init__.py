"""Suspends a server's threads to expose races. Start at strategy.py."""
