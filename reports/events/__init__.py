"""The trace schema, and the formatting of its events as rows. Start at schema.py."""
