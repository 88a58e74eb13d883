"""Tracks failure groups across campaign runs, and decides when one is resolved."""
