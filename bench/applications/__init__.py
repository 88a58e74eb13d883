"""Applications in the simulator: a compose file and test programs, as a system for the world of databases.

`declare.py` puts the parts together. Start there.
"""
