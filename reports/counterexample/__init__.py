"""Describes anomalies and their counterexamples. Start at explain.py."""
