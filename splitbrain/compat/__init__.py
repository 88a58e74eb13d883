"""Keeps the import paths, option names, stored messages and seeded runs of earlier releases working."""
