"""Simulated systems that a test steps through."""
