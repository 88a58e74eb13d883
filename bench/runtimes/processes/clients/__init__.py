"""Database clients. Each runs in a *worker*: a process in the client's network, which is killed on a timeout.

`launcher.py` starts workers, `worker.py` is their code, and `session.py` executes their operations. In the main
process, `client.py` sends operations over a worker's *line* (`pipe.py`), and `mailbox.py` waits for the responses. In
virtual time, `cancellation.py` reuses a worker after a timeout if it can abandon its operation (`abandonment.py`).
"""
