"""Adapters for third-party databases. To add one, create a folder here and an entry in catalogue.py.

In each folder, `__init__.py` declares the system, `server.py` starts servers, and `connection.py` executes operations.
Where present, `session.py` or `link.py` wraps the driver, `attached.py` is the client for an existing cluster, and
`watch.py` follows the change stream.
"""
