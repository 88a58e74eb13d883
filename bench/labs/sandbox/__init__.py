"""Runs each student node in a process that can only compute and talk to the simulator.

proxies.py is the simulator's side. launching.py starts launcher.py, which forks a process each time a node starts. That
process drops its privileges (confinement.py), then imports the student's code and runs handlers (guest.py).
"""
