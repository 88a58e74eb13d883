"""A head that forwards each line to a tail, which holds the data. It waits for the tail without a timeout.

    forwarding_server.py LISTEN [TAIL [ignores-errors]]

An address is `tcp:HOST:PORT`, `udp:HOST:PORT` or `unix:PATH`. With `-` as LISTEN, this is a `Process` client.
"""

import select
import socket
import sys
from contextlib import suppress

listen, tail, bug = (*sys.argv[1:], "", "")[:3]
data = {}


def opened(address):
    kind, _, place = address.partition(":")
    if kind == "unix":
        return socket.socket(socket.AF_UNIX), place
    host, port = place.split(":")
    return socket.socket(type=socket.SOCK_DGRAM if kind == "udp" else socket.SOCK_STREAM), (host, int(port))


def respond(request):
    verb, key, *value = request.split()
    if not tail:
        if verb == b"get":
            return data.get(key, b"none") + b"\n"
        data[key] = value[0]
        return b"ok\n"
    link, place = opened(tail)
    with link, suppress(OSError):
        link.connect(place)
        link.send(request)
        if response := link.recv(100):
            return response
    return b"ok\n" if bug and verb == b"set" else b"error\n"


def serve_connections(listener):
    listener.listen()
    links = []
    while True:
        link = select.select([*links, listener], [], [])[0][0]
        if link is listener:
            links.append(listener.accept()[0])
            continue
        links.remove(link)
        with link, suppress(OSError):
            if request := link.recv(100):
                link.send(respond(request))


if listen == "-":
    print("client started", flush=True)  # noqa: T201
    for line in sys.stdin.buffer:
        print("@response", respond(line).decode().strip(), flush=True)  # noqa: T201
    sys.exit()
server, own_place = opened(listen)
server.bind(own_place)
if server.type == socket.SOCK_STREAM:
    serve_connections(server)
while True:
    datagram, sender = server.recvfrom(100)
    server.sendto(respond(datagram), sender)
