"""The machine that a simulated service believes to run on: its disk, its memory, its modules."""
