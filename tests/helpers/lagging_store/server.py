"""A primary that sends its writes to backups in the background. Each server answers reads from its own copy.

    server.py BUG HOST PORT [BACKUP:PORT ...]

Bugs: `none`; `drops` (a write that times out is not sent again); `raises`; `blocks` (a write waits for all backups);
`accepts` (backups take writes too).
"""

import os
import socket
import sys
import threading
import time

bug, host, port, *backups = sys.argv[1:]
changed = threading.Condition()
log = open("log", "a+")  # noqa: SIM115
log.seek(0)
writes = [line.split() for line in log]


def copy(backup, key, value):
    address, _, number = backup.rpartition(":")
    while True:
        try:
            with socket.create_connection((address, int(number)), 0.5) as link:
                link.sendall(f"copy {key} {value}\n".encode())
                if link.recv(9):
                    return
        except OSError:
            if bug == "drops":
                return
        time.sleep(0.5)


def replicate(backup):
    for sent in range(sys.maxsize):
        with changed:
            while len(writes) <= sent:
                changed.wait()
        copy(backup, *writes[sent])


def respond(verb, key, value):
    if verb == "read":
        return dict(writes).get(key, "null")
    if verb == "write" and not backups and bug != "accepts":
        return "backup"
    if bug == "raises":
        raise KeyError("DATA_FOLDER")
    for backup in backups if bug == "blocks" else ():
        copy(backup, key, value)
    print(key, value, file=log, flush=True)
    os.fsync(log.fileno())
    writes.append([key, value])
    changed.notify_all()
    return "null"


for backup in () if bug == "blocks" else backups:
    threading.Thread(target=replicate, args=(backup,)).start()
listener = socket.create_server((host, int(port)))


def serve(link):
    with link:
        if words := link.recv(200).decode().split():
            with changed:
                link.sendall(respond(*words).encode())


while True:
    threading.Thread(target=serve, args=(listener.accept()[0],)).start()
