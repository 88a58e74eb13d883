"""A primary with followers that copy its index and members: server.py BEHAVIOR ADDRESS PRIMARY RETURNS.

The index grows with each poll of a follower, and each server lists itself first.

Behaviors:
    invites     ADD fails unless the new server is running
    awaits      ADD gets no response until the new server is running
    exits       a returning server exits unless it is a member, and ADD fails for 3 s after REMOVE
    keeps       REMOVE always fails
    full        ADD always fails after REMOVE
    stuck       a returning server never applies anything
    forgets     a returning server knows only itself
"""

import json
import socket
import socketserver
import sys
import threading
import time
from contextlib import suppress

behavior, own, primary, returns = sys.argv[1:5]
behavior = behavior if own == primary or returns == "True" else "none"
data, members, applied, removed_at = {}, [own], 0, None


def is_running(address):
    with suppress(OSError), socket.create_connection((address, 7000), timeout=1):
        return True
    return False


def poll():
    with socket.create_connection((primary, 7000), timeout=1) as link:
        link.sendall(b"POLL\n")
        return json.loads(link.makefile().readline())


def add(address):
    while behavior == "awaits" and not is_running(address):
        time.sleep(0.1)
    if behavior == "invites" and not is_running(address):
        return "ERROR no response to the invitation"
    if removed_at and (behavior == "full" or (behavior == "exits" and time.monotonic() < removed_at + 3)):
        return "ERROR not now"
    if address not in members:
        members.append(address)
    return "OK"


def respond(verb, key="", value=""):
    global applied, removed_at
    match verb:
        case "STATUS":
            listed = ", ".join(sorted(members, key=lambda member: member != own))
            return f"{'LEADER' if own == primary else 'FOLLOWER'} applied={applied} members=[{listed}]"
        case _ if own != primary:
            return f"MOVED {primary}"
        case "POLL":
            applied += 2
            return json.dumps([applied - 1, members])
        case "GET":
            return f"VALUE {data[key]}" if key in data else "NONE"
        case "SET":
            data[key] = value
        case "ADD":
            return add(key)
        case "REMOVE" if behavior == "keeps":
            return "ERROR it must stay"
        case "REMOVE":
            members.remove(key)
            removed_at = time.monotonic()
    return "OK"


def follow():
    global applied, members
    while True:
        with suppress(OSError, ValueError):
            index, listed = poll()
            applied = 0 if behavior == "stuck" else index
            members = [own] if behavior == "forgets" else listed
        time.sleep(0.5)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(OSError):
            for line in self.rfile:
                self.wfile.write(f"{respond(*line.decode().split())}\n".encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


if own != primary:
    if behavior == "exits" and own not in poll()[1]:
        sys.exit("not a member")
    threading.Thread(target=follow, daemon=True).start()
Server((own, 7000), Handler).serve_forever()
