"""The parts of checker.py: history generators, measurements, targets, tables and the plot."""
