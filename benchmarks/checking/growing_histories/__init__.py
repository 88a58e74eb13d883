"""Generates histories whose state grows with their length, for every bundled model and level."""
