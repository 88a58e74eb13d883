"""Prepares a run, drives it through faults and heal, and sums up what happened."""
