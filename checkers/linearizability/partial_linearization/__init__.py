"""Finds the longest partial linearization of an object, for reports. Start at find.py. No verdict depends on it."""
