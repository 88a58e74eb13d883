"""Controllers start and end the faults that depend on the state of the run. Start at interface.py."""
