"""Converts history excerpts, such as those pasted into bug reports, to records."""
