"""Keeps the verdict on a declared store independent of responses whose meaning is unclear."""
