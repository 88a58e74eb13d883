"""A key-value server with a log. Usage: server.py HOST PORT COMPACT_AFTER BUG"""

import os
import signal
import socketserver
import sys
import threading

host, port, compact_after, bug = sys.argv[1:]
lock = threading.Lock()


def save(path, mode, records):
    with open(path, mode) as file:
        file.writelines(f"\n{key} {value} ." for key, value in records.items())
        file.flush()
        os.fsync(file.fileno())


def load():
    with open("log", "a+") as file:
        file.seek(0)
        return [line.split()[:2] for line in file.read().splitlines() if line.endswith(" .")]


def compact(keeps_oldest=False):
    records = load()
    save("new", "w", dict(reversed(records) if keeps_oldest else records))
    os.rename("new", "log")


def respond(command, key=None, value=None):
    if command == "GET":
        return dict(load()).get(key, "NONE")
    if command == "SET":
        save("log", "a", {key: value})
        if len(load()) > int(compact_after):
            compact()
    if command == "COMPACT":
        compact(keeps_oldest=bug == "compaction")
    return "OK"


def shut_down(*_):
    with lock:
        compact(keeps_oldest=bug == "shutdown")
        os._exit(0)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            with lock:
                response = respond(*line.decode().split())
            self.wfile.write(f"{response}\n".encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


signal.signal(signal.SIGTERM, shut_down)
Server((host, int(port)), Handler).serve_forever()
