"""The cluster as faults see it: its state, the selection of targets, and the primitives that act on it."""
