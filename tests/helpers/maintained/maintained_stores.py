"""Declares one system for each variant of log_store.py and handover_store.py, whose docstrings describe the bugs."""

import shlex
import sys

from splitbrain import Http, Tolerance, store

PYTHON = f"{shlex.quote(sys.executable)} -S -B"
REQUESTS = {"write": "PUT /kv/{key} {value}", "read": "GET /kv/{key}"}
LOG_OPERATIONS = {"compact": "POST /compact", "read_only": ("POST /read-only", "POST /read-write")}


def log_store(bug="", admin=LOG_OPERATIONS, **settings):
    return store(
        f"{PYTHON} log_store.py {{endpoint}} {bug}",
        name=bug or "log-store",
        port=8080,
        servers=1,
        client=Http(**REQUESTS, not_leader=503),  # a write in read-only mode has no effect
        failover=0,
        admin=admin,
        **settings,
    )


def handover_store(bug=""):
    return store(
        f"{PYTHON} handover_store.py {{endpoint}} {{cluster}} {bug}",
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

handover = handover_store()
serve_during_handover = handover_store("serve-during-handover")
duplicate_handover = handover_store("duplicate-handover")
