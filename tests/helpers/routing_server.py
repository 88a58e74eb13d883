"""A store without replication. Each key has one owner, and other servers reject or forward its requests.

Usage: routing_server.py ADDRESS ADDRESS,ADDRESS,... rejects|forwards|shards
Its status is always outdated: the first server claims to lead, but the second owns the keys.
"""

import socket
import socketserver
import sys
from contextlib import suppress

address, cluster, routing = sys.argv[1], sys.argv[2].split(","), sys.argv[3]
values = {}


def respond(verb, key="", value=""):
    if verb == "STATUS":
        return "leader" if address == cluster[0] else "follower"
    owner = cluster[ord(key[-1]) % len(cluster) if routing == "shards" else 1]
    if owner != address and routing == "forwards":
        with socket.create_connection((owner, 7000), timeout=1) as link:
            link.sendall(f"{verb} {key} {value}\n".encode())
            return link.makefile().readline().strip()
    if owner != address:
        return "FOLLOWER"
    if verb == "GET":
        return values.get(key, "NONE")
    values[key] = values.get(key, "") + value if verb == "APPEND" else value
    return "OK"


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(OSError):
            if (line := self.rfile.readline()).endswith(b"\n"):
                self.wfile.write(f"{respond(*line.decode().split())}\n".encode())


socketserver.TCPServer.request_queue_size = 64
socketserver.TCPServer((address, 7000), Handler).serve_forever()
