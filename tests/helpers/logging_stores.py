"""A store whose server logs a failure at its tenth write, and keeps running. See logging_server.py."""

import shlex
import sys

import uncaught_errors

from splitbrain import Lines, store

BUGS = ("none", "handler", "thread", "main", "file", "last", "exit", "closed_peer", *uncaught_errors.BUGS)
BUGS += ("frameworks/gin1.8-bug", "frameworks/flask3.1-other", "peers/grpcio-down", "peers/httpx-dies")
CLIENT = Lines(write="SET {key} {value}", read="GET {key}", missing="NONE")


def declare(wrapper="", **settings):
    return store(
        f"{wrapper} {shlex.quote(sys.executable)} -S -B logging_server.py {{address}} {{bug}}",
        name="logging",
        port=7000,
        servers=1,
        client=CLIENT,
        options={"bug": BUGS},
        failover=0,
        **settings,
    )


system = declare()
with_file = declare(fail_on_log=[("db.log", "^lost entry")])
ERASING = """sh -c 'find . -type l -delete; exec "$@"' sh"""
"""It makes the server start empty."""
forgetful = declare(ERASING)
volatile = declare(ERASING, durable=False)
ignoring = declare(ignore_in_log=["KeyError"])
forking = store(
    "failing_handlers {address} {bug}",
    port=7000,
    servers=1,
    client=CLIENT,
    options={"bug": ("assert", "double-free", "abort", "aborted-worker")},
    failover=0,
)
