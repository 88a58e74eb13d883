"""A server without replication: server.py ADDRESS [plain | udp | crashes | flaky | slow-restart] PEER...

A request is a JSON array of function, key and input.
"""

import json
import os
import socket
import sys
import time

address, behavior, *peers = sys.argv[1:]
gossip = socket.socket(type=socket.SOCK_DGRAM)
gossip.bind((address, 7000 if behavior == "udp" else 7001))
elements = []
log = open("log", "a+")
os.sync()
log.seek(0)
registers = dict(json.loads(line) for line in log if line.startswith("[") and line.endswith("]\n"))


def execute(function, key, value):
    match function:
        case "write":
            registers[key] = value
            print(f"\n{json.dumps([key, value])}", file=log, flush=True)  # The first newline ends a torn record.
            os.fsync(log)
            for peer in peers:  # A partition has no effect without traffic between servers.
                gossip.sendto(b"written", (peer, 7001))
        case "read":
            return elements if key is None else registers.get(key)
        case "add" | "enqueue":
            elements.append(value)
        case "dequeue":
            return elements.pop(0) if elements else None
        case "drain":
            return [elements.pop(0) for _ in range(len(elements))]
    return None


if behavior == "slow-restart" and os.path.exists("started"):
    ready_at = time.monotonic() + 2
else:
    ready_at = 0
os.makedirs("started", exist_ok=True)

if behavior == "udp":
    time.sleep(8)

listener = socket.create_server((address, 7000))
requests = 0
while True:
    with listener.accept()[0] as connection:
        try:
            if not (request := connection.recv(1000)):
                continue
            requests += 1
            if behavior == "crashes" and requests == 8:
                sys.exit(1)
            if time.monotonic() >= ready_at and not (behavior == "flaky" and requests % 3 == 0):
                connection.sendall(json.dumps(execute(*json.loads(request))).encode())
        except ConnectionError:
            pass
