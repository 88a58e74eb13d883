"""Generates ids that describe the simulated machine, so that its behavior shows in the history."""

import os
import time

# Python 3.14 makes this call at startup, and then reads the clock for each import.
os.sched_getaffinity(0)
is_clock_frozen = time.monotonic_ns() == time.monotonic_ns()

import errno
import json
import socket
import sys


def outcome(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]
    return "ok"


def create(path):
    with open(path, "w") as file:
        file.write("x" * 4096)


started = time.monotonic_ns()
create("original")
write_ns = time.monotonic_ns() - started
create("present")
facts = {
    "frozen": is_clock_frozen,
    "write_ns": write_ns,
    "assertions": "ANTITHESIS_SDK_LOCAL_OUTPUT" in os.environ,
    "ipv6": outcome(lambda: socket.create_server(("::1", 7001), family=socket.AF_INET6)),
    "bytecode": outcome(open, f"{os.path.dirname(__file__)}/__pycache__/module.pyc"),
    "renames": [outcome(os.rename, name, f"/tmp/compat-flags-{name}") for name in ("present", "missing")],
}

original = os.open("original", os.O_RDONLY)
copies = os.open("copies", os.O_WRONLY | os.O_CREAT)
os.sync()
listener = socket.create_server((sys.argv[1], 7000))
while True:
    with listener.accept()[0] as connection:
        if connection.recv(1000):
            size = os.lseek(copies, 0, os.SEEK_END)
            result = outcome(os.sendfile, copies, original, 0, 4096)  # never synced
            connection.sendall(json.dumps(f"{facts} copied={size} {result}").encode())
