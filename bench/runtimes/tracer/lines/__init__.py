"""Records the source lines that external servers execute. Start at recorder.py."""
