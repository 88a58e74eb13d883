"""A store in which the first shard has all keys. It logs an alert if the second is slow to help with a scrub."""

import socket
import sys
import threading
import time
from socketserver import StreamRequestHandler, ThreadingTCPServer

address, (first, second) = sys.argv[1], sys.argv[2].split(",")
data = {}


def scrub():
    time.sleep(0.5)
    began = time.monotonic()
    with socket.create_connection((second, 7000)) as peer:
        peer.sendall(b"GET x\n")
        peer.recv(100)
    if time.monotonic() - began > 0.2:
        sys.stderr.write(f"{time.strftime('%H:%M:%S')} ALERT {second}:7000 was late\n")


class Handler(StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            self.wfile.write(f"{self.respond(*line.decode().split())}\n".encode())

    def respond(self, command, key="", value=""):
        if address != first:
            return f"MOVED {first}:7000"
        if command == "SCRUB":
            threading.Thread(target=scrub).start()
            return "OK scrubbing range 7"
        if command == "SET":
            data[key] = value
            return "OK"
        return f"VALUE {data[key]}" if key in data else "NONE"


ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer((address, 7000), Handler).serve_forever()
