"""Request generators for each phase of a run and each search strategy."""
