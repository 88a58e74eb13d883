"""Bugs that end a thread or a task, for logging_server.py and logging_service.py."""

import errno
import json
import os
import pickle
import sys


class LockTimeoutError(Exception):
    pass


class Reporter:
    def send_report(self):
        os.fstat(9999)


def key_error():
    return {}["quota"]


def torn_file():
    with open(os.devnull) as file:
        json.load(file)


def unpack():
    key, value, expiry = ["k", "v"]
    return key, value, expiry


def lock_timeout():
    raise LockTimeoutError("the index lock was never released")


def bad_descriptor():
    Reporter().send_report()


def empty_input():
    json.loads("")


def empty_file():
    with open(os.devnull, "rb") as file:
        pickle.load(file)


def full_disk():
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def closed_pool():
    raise RuntimeError("cannot schedule new futures after shutdown")


def lost_connection():
    raise ConnectionResetError


BUGS = {
    bug.__name__: bug
    for bug in (
        *(key_error, torn_file, unpack, lock_timeout, bad_descriptor),
        *(empty_input, empty_file, full_disk, closed_pool, lost_connection),
    )
}


def print_captured(name):
    """Print the log of a real framework or client."""
    with open(os.path.join(os.path.dirname(__file__), f"../bench/runtimes/crashes/captured_{name}.txt")) as log:
        sys.stderr.write(log.read())
