"""Resolves the names of a test once, for all the code that needs its system, workload, mode or servers."""
