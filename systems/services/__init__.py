"""Runs unmodified asyncio services, on a simulated kernel or as processes of this machine.

`declare.py` makes a system of a service. Each simulated server is a `Node` (nodes.py). Its handlers pass segments to
its sockets (network/), and run its threads until they wait (scheduler.py). The program reaches the kernel through
stand-ins for Python's functions (stand_ins/).

The methods that every message passes have twins in C++ (bench/worlds/simulated/services/), which read the attributes
that are listed in `__slots__`. If you change such a method or one that it calls, change its twin too.
"""
