"""The phases after the faults, in which the system must serve its clients again. Start at recovery.py."""
