"""The steps of one run, from its settings to its saved result. Start at run.py."""
