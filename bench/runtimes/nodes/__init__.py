"""The parts that host a Python node in any runtime: its context, clock and links."""
