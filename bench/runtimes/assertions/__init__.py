"""Assertions inside servers, which are reported as JSON lines in the format of the Antithesis SDKs.

`files.py` tails the output files, `lines.py` parses a line, and `collector.py` aggregates the results of a run.
`protocol.py` compares the facts that the hosts of course kits write to the same files, and `blocked_calls.py` finds
the handlers that never return.
"""
