"""Assertions inside servers, which write JSON lines to a file as the SDKs of Antithesis do.

`files.py` follows the files while they grow, `lines.py` reads a line, and `collector.py` sums up a run.
"""
