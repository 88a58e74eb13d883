"""Runs the services of a compose file and their test programs in the simulator.

Start reading at `declare.py`, which assembles them into a `System`.
"""
