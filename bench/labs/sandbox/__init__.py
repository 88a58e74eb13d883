"""Runs each node of a student in a process that can only compute and talk to the simulator.

proxies.py is the simulator's side. launching.py starts launcher.py, which forks a process for each life of a node. That
process gives up its rights (confinement.py) before it imports the student's code, and then runs handlers (guest.py).
"""
