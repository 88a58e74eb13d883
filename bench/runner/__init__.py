"""Prepares a run, drives it through faults and recovery, and builds its record. Start at runner.py."""
