"""Suggests workloads for a typo, or for the name of a Jepsen or Maelstrom workload."""

import re
from collections.abc import Collection
from difflib import get_close_matches
from typing import Final

EQUIVALENTS: Final = {
    "wr rw": ("rw", "txn_rw_register"),
    "append elle txn": ("append", "txn_list_append"),
    "causal": ("causal",),
    "register registers cas lin linearizable": ("register", "lin_kv", "read_write"),
    "set sets": ("set", "g_set"),
    "counter counters": ("counter", "increment", "pn_counter"),
    "bank transfer": ("bank",),
    "queue": ("queue",),
    "skew g2 adya": ("write_skew",),
    "id ids": ("unique_ids",),
    "kv": ("kv", "lin_kv"),
}
"""The workloads that each word in a name indicates. The first row wins, so `rw-register` is not `register`."""


def closest_workloads(name: str, known: Collection[str]) -> list[str]:
    """The workloads that the user may have meant, most likely first."""
    words = re.findall("[a-z0-9]+", name.lower())
    spelled = "_".join(words)
    equivalents = (
        workloads for keywords, workloads in EQUIVALENTS.items() if set(keywords.split()).intersection(words)
    )
    exact = [spelled] if spelled in known else []
    return [*exact, *next(equivalents, ())] or get_close_matches(spelled, known, 3, 0.7)
