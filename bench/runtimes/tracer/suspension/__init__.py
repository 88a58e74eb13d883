"""Finds and names the stall points in the code of programs. Start at callbacks.py."""
