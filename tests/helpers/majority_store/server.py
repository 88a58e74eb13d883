"""Registers on a majority, as Attiya, Bar-Noy and Dolev describe them: server.py FLAW OWN_ADDRESS ADDRESS..."""

import json
import os
import socket
import sys
from itertools import count

flaw, own, *servers = sys.argv[1:]
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind((own, 7001))
log = open("log", "a+")  # noqa: SIM115
os.fsync(os.open(".", os.O_RDONLY))
log.seek(0)
stored = {}
for line in log if flaw != "forgets" else ():
    try:
        key, version = json.loads(line)
    except ValueError:  # A power failure has torn it.
        continue
    stored[key] = version
rounds, numbers = {}, count(int.from_bytes(os.urandom(6)))


def send(to, *message):
    link.sendto(json.dumps(message).encode(), to)


def ask_majority(key, version, then):
    """Offer the version to all. `then` gets the newest one that a majority has."""
    number = next(numbers)
    rounds[number] = [], then
    for server in servers:
        send((server, 7001), "offer", number, key, version)


def serve(client, key, value):
    def spread(newest):
        version = newest if value is None else [newest[0] + 1, value]
        ask_majority(key, version, lambda _: send(client, version[1] or None))

    ask_majority(key, [0, 0], spread)


while True:
    data, sender = link.recvfrom(1000)
    match json.loads(data):
        case ["ready"]:
            send(sender, True)
        case ["request", key, value]:
            serve(sender, key if flaw != "five-keys" or key in ["x", "y", "z", "k3", "k4"] else "x", value)
        case ["offer", number, key, version]:
            if version > stored.get(key, [0, 0]):
                stored[key] = version
                print(f"\n{json.dumps([key, version])}", file=log, flush=True)
            os.fsync(log.fileno())
            send(sender, "have", number, stored.get(key, [0, 0]))
        case ["have", number, version]:
            if number in rounds:
                rounds[number][0].append(version)
                if 2 * len(rounds[number][0]) > len(servers):
                    versions, then = rounds.pop(number)
                    then(max(versions))
