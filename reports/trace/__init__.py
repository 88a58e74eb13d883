"""The trace of a failed run: its recorded events, the key events among them, and their rows in every output."""
