"""Walks: short runs whose faults and requests react to the servers. Start at walker.py."""
