"""Generates a fault schedule from a seed. Start at planner.py."""
