"""Translates a failure description (`cause`) to earlier wordings, so that `known` entries in campaign files still
match.

If you reword the message of a bundled invariant, add a line to `SINCE_0_9`.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

_UNASKED: Final = ("which no client requested", "which nobody has asked for")

_COMMANDS: Final = [(" … request …(?= but| which)", " ,"), (" … request …", ""), ("a no-op,?", "…")]

_ONLY_REPLICA: Final = ("its earlier incarnation", "another replica")

_SERVER_LIST: Final = re.compile(r"… and …(?= were unavailable| could reach each other|$)")
MAX_LISTED_SERVERS: Final = 9

SINCE_0_9: Final[Mapping[str, Sequence[tuple[str, str]]]] = {
    "one-owner": [("which nobody owns", "which owns")],
    "one-value": [_ONLY_REPLICA],
    "same-state": [_ONLY_REPLICA],
}
"""For each invariant, patterns of today's causes, each with its text in version 0.9."""

VERDICTS_IN_0_7: Final[Mapping[str, Sequence[tuple[str, str]]]] = {
    "liveness": [
        ("from any client", "of any client"),
        ("succeeded within", "was ok within"),
        ("(was|were) unavailable$", r"\1 away"),
        (r"a pending (\S+) got no response .*", r"a \1 from before the heal got no answer within … s of the heal"),
    ],
    "vacuous": [
        (
            "too few operations succeeded under faults",
            "hardly anything succeeded under faults: … of … operations, in … of … equal slices of that time",
        ),
        (
            "succeeded while a fault was active, .*",
            "succeeded during one, and no earlier write was read after one; try other seeds",
        ),
        ("the server logs", "the logs of the servers"),
        ("set `liveness`", "state `liveness`"),
        ("served no client", "served nobody"),
    ],
    "inert": [
        ("planned, but it", "planned, and it"),
        ("planned, but none", "planned, and not one"),
        ("no server reached", "no server came to"),
        (
            "no thread was suspended: .*",
            "no thread stood: the servers have only one thread each, or none came to a stall point of the plan",
        ),
    ],
}
"""For liveness failures and inconclusive runs, patterns of today's causes, each with its text in version 0.7."""

SINCE_0_7: Final[Mapping[str, Sequence[tuple[str, str]]]] = {
    "accepted-first": [("responded before", "answered before")],
    "ballots-unique": [("after stepping down", "after it had given up")],
    "crash": [
        ("allowed types:", "allowed are"),
        ("these, and other messages", "these, and further messages"),
        ("the object that was sent is not a message", "something was sent that is no message"),
    ],
    "in-order": [("was executed", "was carried out")],
    "moves-whole": [("with different", "with other")],
    "one-change": [
        ("two uncommitted membership changes, (.*)", r"changed the members \1 and committed neither"),
        ("membership (before .*) in its term", r"members \1 of its term"),
    ],
    "one-vote": [("a vote from", "a vote of")],
    "replicated": [("responded in term … but", "has answered in term … and")],
    "same-state": [
        ("the (.*) of … differ from those of …", r"has other \1 than … had"),
        ("incoming shards", "awaited shards"),
        ("outgoing shards", "leaving shards"),
    ],
    "views": [
        ("view numbers must be consecutive", "views are numbered one by one"),
        ("confirmed the state transfer", "said that it has the state"),
    ],
}
"""For each invariant, and for crashes, patterns of today's causes, each with its text in version 0.7."""

SINCE_0_6: Final[Mapping[str, Sequence[tuple[str, str]]]] = {
    "chosen-by-majority": _COMMANDS,
    "one-command": _COMMANDS,
    "one-value": [*_COMMANDS, ("but … executed", "but another replica executed")],
    "same-state": [
        ("(after slot .*)the last reply to", r"\1last replies:"),
        ("the last reply to ", ""),
        ("number …", "Reply"),
        ("missing", "…"),
    ],
}
"""For each invariant, patterns of the causes of version 0.7, each with its text in version 0.6."""

BEFORE_0_6: Final[Mapping[str, Sequence[tuple[str, str]]]] = {
    "accepted-first": [
        (
            "the primary .*",
            "… primary of view … does not hold just the replies that its backup has yet to accept: "
            "carried out … accepted … held …",
        )
    ],
    "all-prepared": [("is committed, although", "is to be committed, and"), ("… but …", "… and …")],
    "chosen-by-majority": [
        (
            "treats slot … as chosen without the votes of a majority:(?: …)?",
            "takes slot … for chosen, but no majority has voted:",
        ),
    ],
    "cleared-last": [("has saved only … slots", "has executed … only")],
    "commit-in-log": [
        ("has the commit index … but its", "takes entries up to … for committed; its"),
        ("entries, but only", "entries, of which"),
        ("the commit index of … went back from … to", "… took entries up to … for committed, now"),
    ],
    "complete": [("the write of", "the")],
    "counts-up": [(" but it may only grow by one", "")],
    "crash": [
        ("give a text, or", "say it in words, or"),
        ("do not have their declared types", "are not what they say"),
        (" but all servers, restarts", " and lies outside of all: servers, restarts"),
        ("sent an invalid frame", "has said what no server says"),
        ("a line to standard output that is not a message", "to standard output what is no message"),
        ("write logs to standard error", "what is for people goes to standard error"),
    ],
    "deleted": [("after its handover in", "which was received for")],
    "happens-before": [
        (": post … of origin …", ":"),
        ("of origin", "of process"),
        ("has a vector that is", "its vector is"),
        ("has the Lamport stamp", "its Lamport stamp is"),
        ("another post had the same", "another one had this"),
    ],
    "in-order": [
        ("uses (.*) never made", r"goes by \1 has not made"),
        ("… has (.*) instead of", r"at … \1 : it was"),
    ],
    "leader-completeness": [
        ("lacks the committed entry … of term …", "has not the entry … of term … which is committed,")
    ],
    "locked": [
        ("is still open, but does not hold the", "is not over and has no"),
        ("has ended, but still holds", "is over and has"),
        ("holds (.*) whose shard has left", r"has \1 which is not here any more"),
    ],
    "log-matching": [("another server", "another")],
    "moves-whole": [("its old owner had$", "it was given away with")],
    "never-older": [
        ("the key … which had the stamp", "… which it had of"),
        ("went back to an older value .*", "has … of … and had it of …"),
    ],
    "one-change": [
        ("changed the members before .*", "has changed the members in term … and committed nothing of it yet")
    ],
    "one-command": [_UNASKED, ("applies .*but … applied.*", "applies …")],
    "one-decision": [("but another participant", "another one")],
    "one-leader": [("… and … are both leader in term …", "in term … leads, and … does")],
    "one-order": [("ordered differently on … and", "in one order on … not on")],
    "one-value": [_UNASKED, ("but another replica executed", "another replica")],
    "one-vote": [("its vote is now", "goes by"), ("was never cast", "it has not given")],
    "promises-kept": [
        ("the promise of … fell from (.*…) to", r"… has promised \1 now goes by"),
        ("the promise of … fell from (.*) to", r"… has promised \1, now goes by"),
    ],
    "replicated": [
        ("lost an entry .*", "has said in term … that its log has the entry … of term … which is not there")
    ],
    "same-state": [
        ("have different states", "differ"),
        ("has other .* than … had", "and … of … differ"),
        ("discarded its log .*", "has applied … entries, and forgotten …"),
    ],
    "siblings-stay": [("a value that it must keep: write number", "value")],
}
"""For each invariant, and for crashes, patterns of the causes of version 0.6, each with its former text."""


def former_causes(cause: str) -> Iterator[str]:
    """Yield the cause in each earlier wording, newest first. Unchanged wordings are yielded too."""
    yield from _reworded(cause)
    if cause.startswith(("liveness:", "vacuous:")) and _SERVER_LIST.search(cause):
        # Up to 0.9, a list of servers had `and` between all of its names.
        for count in range(3, MAX_LISTED_SERVERS + 1):
            yield from _reworded(_SERVER_LIST.sub(" and ".join("…" * count), cause))


def _reworded(cause: str) -> Iterator[str]:
    for table in (SINCE_0_9, VERDICTS_IN_0_7, SINCE_0_7, SINCE_0_6, BEFORE_0_6):
        for pattern, former in table.get(cause.partition(":")[0], ()):
            cause = re.sub(pattern, former, cause)
        yield cause
