"""The nemesis generates a run's faults from its seed, and injects them within the system's fault model."""
