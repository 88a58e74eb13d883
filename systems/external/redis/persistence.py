"""Checks whether a Redis server's keys and settings would survive a kill.

A risk that `is_certain` destroys data. Any other risk only means that a kill is not known to be safe.
"""

from contextlib import suppress
from typing import Final

from redis import ResponseError

from ...cluster import Risk
from .link import Link

VOLATILE_COMMANDS: Final = (
    ("replicaof", "", "its role"),
    ("slaveof", "", "its role"),
    ("acl|setuser", "acl|save", "users"),
    ("config|set", "config|rewrite", "settings"),
)
"""Commands whose effect a restart loses, as (command, command that persists it, description of the change)."""


def kill_risk(server: Link) -> Risk | None:
    """Return the risk of a kill, or None if none shows. Replicas lose the keys too, once their primary restarts."""
    info = server.info("all")
    if "aof_enabled" not in info:  # a sentinel
        return None
    if not info["aof_enabled"]:
        with suppress(ResponseError):  # CONFIG may be forbidden
            if "" in server.config_get("save").values():  # `save ""` disables snapshots too.
                return Risk("keeps its keys only in memory, so a kill would erase them", is_certain=True)
        # INFO has a field such as `db0` for each database that is not empty.
        has_keys = any(name.removeprefix("db").isdecimal() for name in info)
        if has_keys and info.get("rdb_changes_since_last_save"):
            advice = "run SAVE, or start it with `appendonly yes`"
            return Risk(f"has unsaved changes, so a kill would lose them: {advice}", is_certain=True)

    def was_run(command: str) -> bool:
        counts = info.get(f"cmdstat_{command}", {})
        return bool(counts.get("calls", 0) > counts.get("failed_calls", 0))

    for command, save_command, change in VOLATILE_COMMANDS:
        if was_run(command) and not was_run(save_command):
            return Risk(f"got {change} at run time by {command.replace('|', ' ').upper()}, which a kill may undo")
    return None
