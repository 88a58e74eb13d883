"""Databases that people run. A new one is a folder here, and a row in catalogue.py.

In a folder, `__init__.py` declares the system, `server.py` starts servers, `connection.py` carries out operations, and
`wire.py` speaks the protocol. `attached.py` is the client for a cluster that already runs, and `watch.py` follows the
change stream.
"""
