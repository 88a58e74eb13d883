"""Turns checkers' results into a verdict, for a recorded file (files/) and for a run (runs/). Start at decision.py."""
