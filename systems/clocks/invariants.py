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
    """The happens-before relation observed so far.

    Attributes:
        before: For each post, the posts that its origin had delivered before broadcasting it.
        stamps: Each post's Lamport and vector timestamps.
        heard: The posts delivered by a process other than their origin.
        looked_at: The number of deliveries already checked at each process.
    """

    before: dict[Id, frozenset[Id]] = {}
    stamps: dict[Id, tuple[int, Vector]] = {}
    heard: set[Id] = set()
    looked_at: dict[str, int] = {}


class HappensBefore:
    """Timestamps and delivery order agree with happens-before.

    Post A happens before post B if and only if A's vector is smaller. In that case A also has the smaller Lamport
    timestamp, and every process delivers A first. A post that only its origin has delivered may be lost in a restart,
    and its number may then be reused.
    """

    name = "happens-before"
    initial = Past()
    events: ClassVar[frozenset[type]] = frozenset((str, Ask, Post, Seen))

    def observe(self, state: Past, event: object, node: Process, node_id: str) -> Past | Broken:
        posts = node.delivered
        checked = 0 if event == "start" else state.looked_at.get(node_id, 0)
        if len(posts) == checked:
            return state
        earlier = {(post.origin, post.number) for post in posts[:checked]}
        for post in posts[checked:]:
            violation = delivered(state, post, earlier, post.origin == node.me)
            if violation:
                return Broken(f"{node_id} has delivered {show(post)}: {violation}")
            earlier.add((post.origin, post.number))
        state.looked_at[node_id] = len(posts)
        return state


def delivered(past: Past, post: Post, earlier: set[Id], own: bool) -> str:
    """Record a delivery. Describe the violation that it causes, or return ""."""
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
    """Describe how a new post's timestamps contradict happens-before, or return ""."""
    key = (post.origin, post.number)
    before = past.before[key]
    for other, (lamport, vector) in past.stamps.items():
        if other == key:
            continue
        happened = other in before
        smaller = vector != post.vector and not any(map(gt, vector, post.vector, strict=False))
        if happened != smaller:
            comparison = "smaller" if smaller else "not smaller"
            return f"{_named(other)} {verb(happened)} it, but has a vector that is {comparison}"
        if happened and lamport >= post.lamport:
            return f"{_named(other)} happened before it, but has the Lamport stamp {lamport}"
    return ""


def verb(happened: bool) -> str:
    return "happened before" if happened else "did not happen before"


def show(post: Post) -> str:
    """Format a post for an error message."""
    return f"post {post.number} of origin {post.origin} (Lamport {post.lamport}, vector {post.vector})"


MONITORS: tuple[Monitor, ...] = (HappensBefore(),)


def _named(key: tuple[int, int]) -> str:
    return f"post {key[1]} of origin {key[0]}"
