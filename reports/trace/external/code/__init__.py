"""Attaches the source lines that external servers executed to the events of a trace. Start at annotation.py."""
