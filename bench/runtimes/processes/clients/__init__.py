"""The clients of databases. Each runs in a worker: a process inside the client's network, which a timeout ends.

`launcher.py` starts workers, `worker.py` is their code, and `session.py` carries out operations there. In the bench,
`client.py` hands operations to a worker, and `mailbox.py` waits for the answers of all. In virtual time,
`cancellation.py` keeps a worker after a timeout, if it can abandon its operation (`abandonment.py`).
"""
