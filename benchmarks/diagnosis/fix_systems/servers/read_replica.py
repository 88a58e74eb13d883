"""A primary, and a replica that serves reads under a lease. Bug: the primary stops waiting before the lease ends."""

import json
import socket
import sys
import time
from contextlib import suppress

from line_server import PORT, LineServer, respond

POLL_INTERVAL = 0.05  # seconds
LEASE = 0.4
REPLICA_TIMEOUT = 0.3


def send(udp, message, address):
    with suppress(OSError):
        udp.sendto(json.dumps(message).encode(), address)


def receive(udp):
    with suppress(OSError):
        while True:
            message, address = udp.recvfrom(65536)
            yield json.loads(message), address


def primary(server, udp):
    """Hold each response until the replica has the version that it reflects, or the replica's lease is over."""
    data, version, replicated, granted, deadline, held = {}, 0, 0, 0, 0, []
    while True:
        for link, (verb, key, *value) in server.requests(POLL_INTERVAL if held else None, [udp]):
            if verb == "SET":
                data[key], version, deadline = value[0], version + 1, granted + REPLICA_TIMEOUT
            held.append((version, deadline, link, "OK" if verb == "SET" else data.get(key, "NONE")))
        for (sent, known), address in receive(udp):
            replicated, granted = max(replicated, known), time.monotonic()
            send(udp, [sent, version, data], address)
        while held and (held[0][0] <= replicated or held[0][1] < time.monotonic()):
            respond(*held.pop(0)[2:])


def replica(server, udp, primary_address):
    data, version, valid_until, due = {}, 0, 0, 0
    while True:
        if time.monotonic() >= due:
            send(udp, [time.monotonic(), version], primary_address)
            due = time.monotonic() + POLL_INTERVAL
        for link, (verb, key, *_) in server.requests(max(0, due - time.monotonic()), [udp]):
            respond(link, data.get(key, "NONE") if verb == "GET" and time.monotonic() < valid_until else "REFUSED")
        for (sent, new_version, new_data), _ in receive(udp):
            if new_version >= version:
                data, version, valid_until = new_data, new_version, sent + LEASE


def main():
    address, first = sys.argv[1:]
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind((address, PORT))
    udp.setblocking(False)
    if address == first:
        primary(LineServer(address), udp)
    else:
        replica(LineServer(address), udp, (first, PORT))


if __name__ == "__main__":
    main()
