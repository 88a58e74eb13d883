"""A message of Dramatiq never runs if the answer to its fetch is lost, until its worker ends. It needs dramatiq[redis].

A relay between the worker and Redis closes one connection, in place of passing on the answer with the first message.
"""

import select
import socket
import sys
import threading
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

from harness import HOST, Server, free_port, repeat, until, within
from redis import Redis

PORT = free_port()
# Maintenance runs with every command, and takes a worker for dead after 3 s. The defaults only make the wait longer.
TASKS = """
import os, dramatiq
from dramatiq.brokers.redis import RedisBroker
settings = dict(heartbeat_timeout=3000, maintenance_chance=1_000_000)
dramatiq.set_broker(RedisBroker(host="127.0.0.1", port=int(os.environ["PORT"]), **settings))
@dramatiq.actor
def job(name):
    open(name, "w").close()
"""
has_dropped = threading.Event()


class Relay(BaseRequestHandler):
    def handle(self):
        with socket.create_connection((HOST, PORT)) as redis, suppress(OSError):
            while data := (source := select.select([redis, self.request], [], [])[0][0]).recv(1 << 16):
                if source is redis and b'"first"' in data and not has_dropped.is_set():
                    has_dropped.set()
                    return
                (self.request if source is redis else redis).sendall(data)


def steps(folder):
    app = folder / "app"

    def python(port, *arguments):
        return Server(app, sys.executable, *arguments, environment={"PORT": str(port)})

    def send(name):
        until(python(PORT, "-c", f"import tasks; tasks.job.send({name!r})").start().has_ended)

    Server(folder / "redis", "redis-server", "--bind", HOST, "--port", PORT).start()
    relay = ThreadingTCPServer((HOST, 0), Relay)
    threading.Thread(target=relay.serve_forever, daemon=True).start()
    worker = python(relay.server_address[1], "-m", "dramatiq", "tasks", "--processes", "1")
    (app / "tasks.py").write_text(TASKS)
    worker.start()
    until(lambda: "is ready for action" in worker.log.read_text())
    send("first")
    until(has_dropped.is_set)
    send("second")
    print("a later message has run:", until((app / "second").exists))
    print("the first message has run within 30 s:", has_run := bool(within(30, (app / "first").exists)))
    print("it waits in", Redis(HOST, PORT).keys("*__acks__*"))
    worker.kill()
    worker.start()
    print("it has run after a restart of the worker:", bool(within(30, (app / "first").exists)))
    return not has_run


repeat(steps, "redis-server")
