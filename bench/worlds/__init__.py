"""Worlds run the servers of a system: simulated in one process, or as processes of this or other machines."""
