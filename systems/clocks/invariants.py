"""Invariants that compare the stamps of posts with happens-before, which the monitor keeps as sets."""

from operator import gt
from typing import ClassVar

import msgspec

from ..own_server import Ask
from ..system import Broken, Monitor
from .broadcast import Post, Process, Seen, Vector

Id = tuple[int, int]
"""Origin and number of a post."""


class Past(msgspec.Struct):
    """Every post with what was delivered where it was broadcast before it was, and its stamps; which of them another
    process has delivered; and how many posts of each process were looked at."""

    before: dict[Id, frozenset[Id]] = {}
    stamps: dict[Id, tuple[int, Vector]] = {}
    heard: set[Id] = set()
    looked_at: dict[str, int] = {}


class HappensBefore:
    """A post happens before another if and only if its vector is smaller, only if its Lamport stamp is, and then
    nobody delivers it later.

    `state` is what happened before what. A post that nobody else has delivered may be gone after a restart, and its
    number given to another.
    """

    name = "happens-before"
    initial = Past()
    events: ClassVar[frozenset[type]] = frozenset((str, Ask, Post, Seen))

    def observe(self, state: Past, event: object, node: Process, node_id: str) -> Past | Broken:
        here = node.delivered
        known = 0 if event == "start" else state.looked_at.get(node_id, 0)
        if len(here) == known:
            return state
        earlier = {(post.origin, post.number) for post in here[:known]}
        for post in here[known:]:
            wrong = delivered(state, post, earlier, post.origin == node.me)
            if wrong:
                return Broken(f"{node_id} has delivered {show(post)}: {wrong}")
            earlier.add((post.origin, post.number))
        state.looked_at[node_id] = len(here)
        return state


def delivered(past: Past, post: Post, earlier: set[Id], own: bool) -> str:
    """Note that a process has delivered a post; what is wrong with that, "" if nothing."""
    key = (post.origin, post.number)
    if key in earlier:
        return "twice"
    if own and key not in past.heard:  # seen for the first time, at its origin
        past.before[key] = frozenset(earlier)
        past.stamps[key] = (post.lamport, post.vector)
        wrong = against_stamps(past, post)
        if wrong:
            return wrong
    if past.stamps.get(key) != (post.lamport, post.vector):
        return "another post had the same number"
    late = past.before[key] - earlier
    if late:
        return f"{_named(min(late))} happened before it, and was not delivered yet"
    if not own:
        past.heard.add(key)
    return ""


def against_stamps(past: Past, post: Post) -> str:
    """What the stamps of a new post say of it and earlier ones that is not so, "" if nothing."""
    key = (post.origin, post.number)
    before = past.before[key]
    for other, (lamport, vector) in past.stamps.items():
        if other == key:
            continue
        happened = other in before
        smaller = vector != post.vector and not any(map(gt, vector, post.vector))
        if happened != smaller:
            said = "smaller" if smaller else "not smaller"
            return f"{_named(other)} {verb(happened)} it, but has a vector that is {said}"
        if happened and lamport >= post.lamport:
            return f"{_named(other)} happened before it, but has the Lamport stamp {lamport}"
    return ""


def verb(happened: bool) -> str:
    """How a post stands to a later one."""
    return "happened before" if happened else "did not happen before"


def show(post: Post) -> str:
    """A post in a sentence."""
    return f"post {post.number} of origin {post.origin} (Lamport {post.lamport}, vector {post.vector})"


MONITORS: tuple[Monitor, ...] = (HappensBefore(),)


def _named(key: tuple[int, int]) -> str:
    return f"post {key[1]} of origin {key[0]}"
