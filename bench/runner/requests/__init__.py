"""Request generators for the fault phase."""
