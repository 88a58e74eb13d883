"""The nemesis draws the faults of a run from its seed, and keeps them within the system's fault model."""
