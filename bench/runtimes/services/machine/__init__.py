"""The simulated machine of a service: its disk, memory and modules."""
