"""Registers in a log, which a background thread writes and syncs: server.py ADDRESS DESIGN

A request is `read KEY null` or `write KEY VALUE`.
"""

import os
import signal
import socket
import sys
from queue import SimpleQueue
from threading import Event, Thread

SYNC_TIMEOUT_SECONDS = 0.015
"""Longer than a sync takes on a working disk."""


class Write:
    def __init__(self, key, value):
        self.key, self.value = key, value
        self.written, self.synced = Event(), Event()


class Store:
    def __init__(self, directory, design):
        self.design = design
        self.queue = SimpleQueue()
        self.log = os.open(f"{directory}/log", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
        os.sync()  # A kill may have left unsynced records, which clients are about to read.
        with open(f"{directory}/log") as log:
            self.values = dict(line.split()[:2] for line in log if line.endswith(" .\n"))

    def commit_forever(self):
        while True:
            batch = [self.queue.get()]
            while not self.queue.empty():
                batch.append(self.queue.get())
            # The first newline ends a record that a power failure has torn.
            os.write(self.log, "".join(f"\n{write.key} {write.value} .\n" for write in batch).encode())
            for write in batch:
                if self.design in ("acknowledges-written", "reads-unsynced"):
                    self.values[write.key] = write.value
                write.written.set()
            os.fsync(self.log)
            for write in batch:
                self.values[write.key] = write.value
                write.synced.set()

    def write(self, key, value):
        write = Write(key, value)
        self.queue.put(write)
        awaited = write.written if self.design == "acknowledges-written" else write.synced
        if awaited.wait(SYNC_TIMEOUT_SECONDS):
            return "null"
        match self.design:
            case "times-out":
                return ""
            case "watchdog":
                sys.stderr.write("the disk is too slow\n")
                os._exit(1)
            case "segfaults":
                os.kill(os.getpid(), signal.SIGSEGV)
            case "acknowledges-timeout":
                self.values[key] = value
            case _:
                awaited.wait()
        return "null"

    def respond(self, connection):
        with connection:
            try:
                match connection.recv(1000).decode().split():
                    case ["read", key, _]:
                        connection.sendall(self.values.get(key, "null").encode())
                    case ["write", key, value]:
                        connection.sendall(self.write(key, value).encode())
            except ConnectionError:
                return


def serve(address, directory, design):
    store = Store(directory, design)
    Thread(target=store.commit_forever).start()
    with socket.create_server((address, 7000)) as listener:
        while True:
            connection, _ = listener.accept()
            Thread(target=store.respond, args=(connection,)).start()


if __name__ == "__main__":
    serve(sys.argv[1], ".", sys.argv[2])
