"""Asks a Redis server whether its keys would outlive a kill."""

from contextlib import suppress

from redis import ResponseError

from .link import Link


def loss_by_kill(server: Link) -> str:
    """Why a kill would lose keys; "" if that is not certain. Replicas lose them too, when their primary is back."""
    info = server.info()
    if info.get("aof_enabled") != 0:  # a sentinel has no such field
        return ""
    with suppress(ResponseError):  # CONFIG may be forbidden
        if not any(server.config_get("save").values()):
            return "keeps its keys only in memory, so a kill would erase them"
    has_keys = any(name.removeprefix("db").isdecimal() for name in info)
    if has_keys and info.get("rdb_changes_since_last_save"):
        return "has changes that are in no snapshot, so a kill would lose them: run SAVE, or set `appendonly yes`"
    return ""
