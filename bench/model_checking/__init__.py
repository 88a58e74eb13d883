"""Searches the orders of messages, timers and restarts of a small deployment for a trace that fails."""
