"""Suggests a fault for a typo, or for the name of a Jepsen or Maelstrom nemesis."""

import re
from collections.abc import Collection
from difflib import get_close_matches
from typing import Final

KEYWORDS: Final = {
    "clock": "clock clocks skew skews strobe bump drift scrambler",
    "power": "power lazyfs unsynced unfsynced fsync",
    "network": "packet packets",
    "corruption": "corrupt corruption bitflip truncate",
    "partition": "partition partitions partitioner parts halves ring majorities bridge isolate split netsplit",
    "kill": "kill killer sigkill restart reboot crash",
    "pause": "pause hammer stop stopper startstop sigstop suspend freeze",
    "members": "member membership join leave grow shrink reconfigure decommission",
    "disk": "disk file storage",
    "leaders": "leader primary primaries",
    "swarm": "all random standard combined default",
    "none": "noop off no",
}
"""The words that indicate each fault. Nemesis names are compounds, such as `kill-primary`, so the first row wins."""

NETWORK_EFFECTS: Final = frozenset({"network", "net", "latency", "delay", "slow", "flaky", "loss", "drop", "duplicate"})
"""These words mean network faults unless the name has a keyword too, as `slow-disk` does."""


def closest_fault(name: str, known: Collection[str]) -> str:
    """Return the fault that the user probably meant, or ""."""
    words = re.findall("[a-z]+", name.lower())
    # A near-exact match (similarity 0.85) beats the keywords. A looser one is the last resort.
    if misspelled := get_close_matches(".".join(words), known, 1, 0.85):
        return misspelled[0]
    for fault, keywords in KEYWORDS.items():
        if set(keywords.split()).intersection(words):
            return fault
    if NETWORK_EFFECTS.intersection(words):
        return "network"
    return next(iter(get_close_matches(name, known, 1, 0.75)), "")
