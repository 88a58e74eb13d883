"""Runs unmodified asyncio services, on a simulated kernel or as local processes.

`declare.py` turns a service into a `System`. Each simulated server is a `Node` (nodes.py). Its handlers pass segments
to its sockets (network/), and run its threads until they block (scheduler.py). The program reaches the kernel through
replacements for functions of the standard library (patches/).
"""
