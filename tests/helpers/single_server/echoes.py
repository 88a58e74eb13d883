"""Clients of a server that echoes each request, and every third one only just after a timeout of 0.3 s.

The output of an operation is the echo that its client has read, and the id of the client's process.
"""

import os
import signal
import socket
import subprocess
import sys
import threading
import time
from functools import cache

from registers import PORT, Registerd

from splitbrain import Invocation, Site, Value, external

SERVER = """
import socketserver, time
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            time.sleep(0 if int(line) % 3 < 2 else 0.305)
            self.wfile.write(line)
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
"""


class Client:
    def __init__(self, end: socket.socket, reconnects: bool = False) -> None:
        self.end = end
        self.reconnects = reconnects

    def invoke(self, op: Invocation) -> Value:
        self.end.sendall(b"%d\n" % op.operation)
        return int(self.end.recv(100).split()[0]), os.getpid()


class Echoes(Registerd):
    """The option `driver` says what its clients leave behind. Those that are `deaf` wait for the late answer."""

    def commands(self, site: Site) -> list[list[str]]:
        return [[sys.executable, "-ISc", SERVER]]

    def connect(self, site: Site) -> Client:
        driver = site.options["driver"]
        if driver == "pool":
            return Client(_pooled(site.address, site.timeout))
        end = site.connect(PORT)
        if driver == "deaf":
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            end.settimeout(None)
        elif driver == "thread":
            threading.Thread(target=time.sleep, args=(100,), daemon=True).start()
        elif driver == "child":
            subprocess.Popen(["sleep", "100"])
        return Client(end, reconnects=driver == "reconnects")


@cache
def _pooled(address: str, timeout: float) -> socket.socket:
    return socket.create_connection((address, PORT), timeout)


DRIVERS = ("plain", "deaf", "pool", "thread", "child", "reconnects")
system = external("echoes", "echoes", Echoes(), workloads=("unique_ids",), options={"driver": DRIVERS}, servers=1)
