"""Runs unmodified asyncio services, on a simulated kernel or as processes of this machine.

`declare.py` makes a system of a service. Each simulated server is a `Node` (nodes.py). Its handlers pass segments to
its sockets (network/), and run its threads until they wait (scheduler.py). The program reaches the kernel through
stand-ins for Python's functions (patches/).
"""
