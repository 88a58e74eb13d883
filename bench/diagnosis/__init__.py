"""Diagnoses a failed run by rerunning it."""
