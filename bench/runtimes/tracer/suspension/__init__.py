"""Finds and names the thread suspension points in programs' machine code. Start at callbacks.py."""
