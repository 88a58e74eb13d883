"""Three servers of NATS with a key-value bucket, and a plain client that never retries.

The servers reach each other through relays. These can hold data back, and never drop or repeat any.
"""

import json
import socket
import threading
import time
from base64 import b64decode
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

from harness import HOST, Server, free_port, until

NAMES = "a", "b", "c"
STREAM = {"name": "KV_k", "subjects": ["$KV.k.>"], "num_replicas": 3, "max_msgs_per_subject": 1, "discard": "new"}


class Relay(BaseRequestHandler):
    def handle(self):
        self.is_system = False  # The connection of the system account carries Raft's messages.
        listener = self.server.ends[1]
        with suppress(OSError), socket.create_connection((HOST, self.server.cluster.routes[listener])) as far:
            threading.Thread(target=self.forward, args=(far, self.request), daemon=True).start()
            self.forward(self.request, far)

    def forward(self, source, sink):
        with suppress(OSError):
            while data := source.recv(1 << 16):
                self.is_system |= b'"route_account":"$SYS"' in data
                while self.server.cluster.holds({*self.server.ends}, self.is_system):
                    time.sleep(0.01)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


class Cluster:
    def __init__(self, folder):
        self.ports, self.routes = ({name: free_port() for name in NAMES} for _ in range(2))
        self.closed_port = socket.socket()  # The servers advertise it, so that they cannot bypass the relays.
        self.closed_port.bind((HOST, 0))
        self.servers = [self.configured(folder, name) for name in NAMES]
        self.heal()
        for server in self.servers:
            server.start()
        until(lambda: "config" in self.api("a", "CREATE", STREAM))
        self.elect("a", "a")

    def configured(self, folder, name):
        routes = ", ".join(f"nats://{HOST}:{self.relay(name, other)}" for other in NAMES if other != name)
        (folder / f"{name}.conf").write_text(f"""
            server_name: {name}, listen: {HOST}:{self.ports[name]}
            jetstream {{ store_dir: ".", sync_interval: always }}
            cluster {{ name: test, listen: {HOST}:{self.routes[name]}, routes: [{routes}]
                       advertise: "{HOST}:{self.closed_port.getsockname()[1]}" }}""")
        return Server(folder / name, "nats-server", "-c", folder / f"{name}.conf")

    def relay(self, *ends):
        relay = ThreadingTCPServer((HOST, 0), Relay)
        relay.cluster, relay.ends, relay.daemon_threads = self, ends, True
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        return relay.server_address[1]

    def heal(self):
        self.holds = lambda ends, is_system: False

    def request(self, at, subject, body, header="", timeout=5):
        """The first answer to one message, which is sent on a new connection."""
        head = f"NATS/1.0\r\n{header}\r\n".encode()
        inbox = f"inbox.{time.monotonic_ns()}"
        hello = f'CONNECT {{"headers": true, "verbose": false}}\r\nSUB {inbox} 1\r\n'
        publish = f"HPUB {subject} {inbox} {len(head)} {len(head) + len(body)}\r\n"
        with socket.create_connection((HOST, self.ports[at]), timeout) as link, link.makefile("rb") as lines:
            link.sendall(f"{hello}{publish}".encode() + head + body.encode() + b"\r\n")
            return next((json.loads(line) for line in lines if line.startswith(b"{")), {})

    def api(self, at, verb, body):
        return self.request(at, f"$JS.API.STREAM.{verb}.KV_k", json.dumps(body), timeout=1)

    def put(self, at, value, revision=None):
        header = "" if revision is None else f"Nats-Expected-Last-Subject-Sequence: {revision}\r\n"
        return self.request(at, "$KV.k.key", value, header)

    def get(self, at):
        message = until(lambda: self.api(at, "MSG.GET", {"last_by_subj": "$KV.k.key"}).get("message"))
        return b64decode(message["data"]).decode(), message["seq"]

    def leader(self, at):
        return self.api(at, "INFO", {}).get("cluster", {}).get("leader")

    def elect(self, at, name):
        while until(lambda: self.leader(at)) != name:
            with suppress(TimeoutError):
                self.api(at, "LEADER.STEPDOWN", {"placement": {"preferred": name}})
            time.sleep(1)

    def replace_leader(self):
        """Cuts the leader `a` off, and returns while it still believes that it leads."""
        self.put("a", "initial")
        self.holds = lambda ends, is_system: "a" in ends
        until(lambda: self.leader("b") in ("b", "c"))
        print("a is cut off, and another server leads")
