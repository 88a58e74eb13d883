"""Runs databases and other existing programs as servers on this machine."""
