"""Stores with administrative operations. The docstrings of their servers in maintained/ describe the planted bugs."""

import shlex
import signal
import subprocess
import sys
import time

from splitbrain import Group, Http, Lines, Tolerance, store

PYTHON = f"{shlex.quote(sys.executable)} -S -B"
REQUESTS = {"write": "PUT /kv/{key} {value}", "read": "GET /kv/{key}"}
LOG_OPERATIONS = {"compact": "POST /compact", "read_only": ("POST /read-only", "POST /read-write")}


def log_store(bug="", admin=LOG_OPERATIONS):
    return store(
        f"{PYTHON} maintained/log_store.py {{endpoint}} {bug}",
        name=bug or "log-store",
        port=8080,
        servers=1,
        client=Http(**REQUESTS, not_leader=503),  # a write in read-only mode has no effect
        failover=0,
        admin=admin,
    )


def handover_store(bug=""):
    return store(
        f"{PYTHON} maintained/handover_store.py {{endpoint}} {{cluster}} {bug}",
        name=bug or "handover-store",
        port=8080,
        client=Http(**REQUESTS, not_leader=409, status="GET /role", leader="leader"),
        tolerance=Tolerance(kill=3, pause=3, power=3),
        admin={"step_down": "POST /step-down"},
        failover=0,
    )


log = log_store()
compact_race = log_store("compact-race")
compact_no_sync = log_store("compact-no-sync")
compact_remove_first = log_store("compact-remove-first")
shutdown_race = log_store("shutdown-race")
shutdown_merge_order = log_store("shutdown-merge-order")
shutdown_in_place = log_store("shutdown-in-place")
shutdown_no_sync = log_store("shutdown-no-sync")

handover = handover_store()
serve_during_handover = handover_store("serve-during-handover")
duplicate_handover = handover_store("duplicate-handover")


def compact(site):
    with site.connect() as connection:
        connection.sendall(b"POST /compact HTTP/1.1\r\n\r\n")
        return connection.recv(100).startswith(b"HTTP/1.1 200")


def hang(site):
    time.sleep(3600)


def divide_by_zero(site):
    return 1 / 0


def run_missing_program(site):
    subprocess.run(["no-such-program"])


def with_sigterm_handler(action):
    """The log store behind a shell that gets the stop signal instead of it."""
    return store(
        f'sh -c \'trap "{action}" TERM; "$@" & wait\' sh {PYTHON} maintained/log_store.py {{endpoint}}',
        port=8080,
        servers=1,
        client=Http(**REQUESTS),
        groups={"server": Group(grace="1s")},
    )


functions = log_store(admin={step.__name__: step for step in (compact, hang, divide_by_zero, run_missing_program)})
misspelled = log_store(admin={"compact": "POST /compcat", "read_only": ("POST /read-only", "POST /raed-write")})
behind_a_wrapper = with_sigterm_handler("-")
aborts_on_sigterm = with_sigterm_handler("kill -ABRT $$")
ignores_sigterm = with_sigterm_handler("")
fails_on_sigterm = with_sigterm_handler("exit 3")
crashes_on_sigterm = with_sigterm_handler("kill -SEGV $$")


def interrupted_store(ending):
    return store(
        f"{PYTHON} maintained/interrupted_store.py {{address}} {ending}",
        client=Lines(write="SET {key} {value}", read="GET {key}", ok="OK", missing="NONE"),
        port=7000,
        groups={"n": Group(1, stop_signal=signal.SIGINT)},
    )


dies_of_sigint, exits_on_sigint, cancels_on_sigint, raises_on_sigint = map(
    interrupted_store, ("die", "exit", "cancel", "bug")
)


def scrubbing_store(**declared):
    return store(
        f"{PYTHON} maintained/scrubbing_store.py {{address}} {{shard}}",
        name="scrubbing-store",
        groups={"shard": Group(2)},
        port=7000,
        peer="{address}",
        client=Lines(
            write="SET {key} {value}",
            read="GET {key}",
            ok="OK",
            value="VALUE {value}",
            missing="NONE",
            not_leader="MOVED",
        ),
        admin={"scrub": "SCRUB"},
        fail_on_log=["ALERT"],
        failover=0,
        **declared,
    )


scrubbing = scrubbing_store()
scrubbing_with_tolerance = scrubbing_store(tolerance=Tolerance(kill=1, power=1, disk_errors=True, clock_jumps=True))
