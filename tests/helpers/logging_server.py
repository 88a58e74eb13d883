"""A store that logs each request as a quoted report. Usage: logging_server.py ADDRESS BUG

The tenth write triggers the bug. With `last`, that is any read of the key `last`.
"""

import os
import pickle
import socket
import socketserver
import sys
import threading
import time

from uncaught_errors import BUGS, print_captured

address, bug = sys.argv[1:]
lock = threading.Lock()
writes = 0


def charge():
    return {}["quota"]


def in_thread(function):
    thread = threading.Thread(target=function)
    thread.start()
    thread.join()


def read_from_closed_peer():
    """Read a response long after the peer has closed the connection."""
    with socket.create_server((address, 0)) as listener, socket.create_connection(listener.getsockname()) as link:
        listener.accept()[0].close()
        time.sleep(0.1)
        pickle.loads(link.recv(100))


def fail():
    if bug == "handler":
        charge()
    elif bug in ("thread", "main"):
        in_thread(charge)
        if bug == "main":
            os._exit(1)
    elif bug == "exit":
        os._exit(3)
    elif bug == "closed_peer":
        in_thread(read_from_closed_peer)
    elif bug == "file":
        with open("db.log", "a") as log:
            log.write(f"lost entry {writes}\n")
    elif bug in BUGS:
        in_thread(BUGS[bug])
    elif "/" in bug:
        print_captured(bug)


def respond(verb, key, value=""):
    global writes
    if verb == "GET":
        if bug == key == "last":
            in_thread(charge)
        return os.readlink(key) if os.path.islink(key) else "NONE"
    writes += 1
    if writes == 10:
        fail()
    os.symlink(value, f"{key}.{value}")
    os.rename(f"{key}.{value}", key)
    return "OK"


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:  # It does not catch ConnectionResetError.
            sys.stderr.write(f"request={line!r} note='Exception in thread a: WARNING: DATA RACE'\n")
            with lock:
                response = respond(*line.decode().split())
            self.wfile.write(f"{response}\n".encode())


socketserver.ThreadingTCPServer.allow_reuse_address = socketserver.ThreadingTCPServer.daemon_threads = True
socketserver.ThreadingTCPServer((address, 7000), Handler).serve_forever()
