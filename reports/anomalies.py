"""The meaning and the usual causes of each anomaly, for reports that are read without the manual.

docs/generate.py copies them into the manual.
"""

import re
from collections.abc import Collection, Mapping
from typing import Final

MEANINGS: Final[Mapping[str, tuple[str, str]]] = {
    "stale read": (
        "A read returned an old value, although a newer write had been acknowledged before the read began.",
        "a read at a replica that lags behind, a read at an old leader that does not know it was replaced, "
        "an answer before the change is on disk or on a majority, or a recovery that drops the change",
    ),
    "lost write": (
        "A write that was acknowledged or read is gone: the last read misses it, or later writes "
        "build on the value before it.",
        "an answer before the change is on disk or on a majority, a new leader that lacks the change, "
        "or a recovery that drops the change",
    ),
    "stale read or lost write": (
        "A read misses an acknowledged change. The run was stopped before later reads could show whether it is gone.",
        "a cache, a replica that lags behind, or an answer before the change is on disk or on a majority",
    ),
    "value nobody wrote": (
        "A value was found that no operation of the history writes.",
        "an answer to another request, torn or corrupted data, a value that comes back as another type, "
        "or one that was there before the test",
    ),
    "value of another key": (
        "A value was found that no operation writes to this key, but that had been written to one other key.",
        "two keys that the server or the adapter maps to one place, or an answer to another request",
    ),
    "read before its write": (
        "A value was found before the only operation that writes it was called.",
        "an answer to another request, or a recorder that mixes up times",
    ),
    "refused, yet visible": (
        "The system said that an operation had not taken effect, but its effect was found, or explains a wrong answer.",
        "a timeout reported as a failure, a leader that steps down and refuses requests that are in its log already, "
        "or a retry that finds the first attempt done",
    ),
    "two successful compare-and-sets of one value": (
        "Two clients both replaced the same value, which was written once.",
        "two leaders at a time, or a comparison and a write that are not one step",
    ),
    "two puts replaced one version": (
        "Two clients both replaced the same version.",
        "two leaders at a time, or a comparison and a write that are not one step",
    ),
    "two writes on one condition": (
        "Two conditional writes both succeeded, although they required the same tag, or both a missing object.",
        "a store or a gateway that ignores the condition, or tests it apart from the write",
    ),
    "refused without cause": (
        "A write was refused because of its condition, but the condition held during the whole request.",
        "a condition that is tested at a replica that lags behind, or a retry that finds its first attempt done",
    ),
    "one tag for two contents": (
        "An object had the same tag with two contents, so a condition cannot tell them apart.",
        "tags that are made of times, or a content and a tag that are read in two steps",
    ),
    "version nobody wrote": (
        "A value was found with a version that no put gave it.",
        "a put that was done twice, or versions counted from the start again after a restart",
    ),
    "duplicate append": (
        "A string contains a text more often than that text was appended.",
        "retried requests that are applied again, because the server keeps no table of answered requests",
    ),
    "appends in two orders": (
        "Two answers hold the same texts in different orders.",
        "replicas that apply the same operations in different orders",
    ),
    "appends out of order": (
        "Two texts are in the wrong order: the later one in the string was acknowledged before the other was sent.",
        "replicas that put operations in order by clocks, or late messages",
    ),
    "append that answers another string": (
        "An append answered a string that does not end with its text.",
        "an answer to another request, or a value that was read after later appends",
    ),
    "put that replaced nothing": (
        "The value from before a put is still there after it.",
        "a put that is done as an append, or replicas with different states",
    ),
    "lost update": (
        "Two increments answered the same count: one of them is lost.",
        "two clients that both think that they hold the lock, or a read and a write that are not one step",
    ),
    "lost increment": (
        "A counter's value misses an acknowledged change.",
        "a change answered before it is on disk or on a majority, or a read at a replica that lags behind",
    ),
    "value out of bounds": (
        "A counter's value is higher or lower than any sum of the changes so far.",
        "changes that are done twice, or lost",
    ),
    "went back": (
        "A counter that is only incremented went down, or one that is only decremented went up.",
        "reads at a replica that lags behind, or changes that are lost",
    ),
    "not a number": ("A counter's value is not an integer.", "an answer to another request"),
    "money appeared": (
        "The balances add up to more than the bank's total.",
        "a transfer that is half done or done twice, or a read between its two halves",
    ),
    "money vanished": (
        "The balances add up to less than the bank's total.",
        "a transfer that is half done, or a read between its two halves",
    ),
    "two owners": (
        "A lock was given to one client while another held it.",
        "a lease that ran out while its holder was slow, or a lock service that lost its state",
    ),
    "acquired while it was held": (
        "A lock was given out although it was held, or all of its permits were.",
        "a lease that ran out while its holder was slow, or a lock service that lost its state",
    ),
    "token not greater than before": (
        "A fencing token is no greater than one that was given out earlier.",
        "tokens counted from the start again after a restart, or tokens that a new leader does not know",
    ),
    "acquired twice": (
        "A client was given a lock that it held already.",
        "a lock that may be acquired again by its holder (the model reentrant-mutex), or a repeated request",
    ),
    "released without being held": (
        "A client released a lock that it did not hold, and was told that this was done.",
        "a lock that anybody may release (the model mutex:anybody), or a service that does not check the owner",
    ),
    "lost element": (
        "An element that had been added is missing, and nobody finds it afterwards.",
        "an answer before the element is on disk or on a majority, followed by a kill or a failover",
    ),
    "element nobody added": (
        "An element was found that no client added.",
        "an answer to another request, or corrupted data",
    ),
    "element nobody enqueued": (
        "An element was dequeued that no client enqueued.",
        "an answer to another request, or a queue that was not empty before the test",
    ),
    "element there twice": ("A set holds an element twice.", "retried adds that are applied again"),
    "not a set": ("The answer of a read is not a list of elements.", "an answer to another request"),
    "reads disagree": (
        "Two reads of a set each found an element that the other did not find.",
        "replicas that received different elements",
    ),
    "read before its add": (
        "An element was found before its add was called.",
        "an answer to another request, or a recorder that mixes up times",
    ),
    "dequeued twice": (
        "Two clients got an element that was put in once.",
        "a queue that delivers again when an acknowledgement is lost, or two leaders",
    ),
    "found empty, yet was not": (
        "A queue or a stack was found empty although there was an element in it all the time.",
        "a dequeue answered by a replica that lags behind, or elements hidden until they are acknowledged",
    ),
    "dequeued before it was enqueued": (
        "An element was taken out before it was put in.",
        "an answer to another request, or a recorder that mixes up times",
    ),
    "element nobody pushed": (
        "A pop or a peek returned an element that no client pushed.",
        "a response to another request, or a container that was not empty before the test",
    ),
    "seen before it was pushed": (
        "A pop or a peek returned an element before its push was invoked.",
        "a response to another request, or a recorder that mixes up times",
    ),
    "popped twice": (
        "Two pops returned an element that was pushed once.",
        "a pop that reads and removes in two steps, the ABA problem, or two leaders",
    ),
    "stale peek": (
        "A peek returned an element that had already been removed.",
        "a peek served by a cache or by a lagging replica",
    ),
    "out of order": (
        "An element was returned while another one had to leave first.",
        "elements put back after a client gave up, or several queues behind one name",
    ),
    "not linearizable": (
        "No order of the operations shown explains all their answers, and the pattern has no name of its own.",
        "start with the marked operation: its answer is the first that no order can explain",
    ),
}
"""For each name what it says, and its usual causes."""

OF_TRANSACTIONS: Final[Mapping[str, tuple[str, str]]] = {
    "G0": (
        "Dirty write: transactions overwrite each other's writes in a cycle.",
        "writes without locks until the end of the transaction",
    ),
    "G1a": (
        "Aborted read: a transaction read a value that an aborted transaction had written.",
        "reads that see uncommitted data, or an abort that was reported although the transaction was committed",
    ),
    "G1b": (
        "Intermediate read: a transaction read a value that its writer overwrote before it committed.",
        "reads that see uncommitted data",
    ),
    "G1c": (
        "Each transaction in a cycle read or overwrote a write of the previous one, so none can be the first.",
        "reads that see uncommitted data, or replicas that apply transactions in different orders",
    ),
    "G-single": (
        "A transaction missed a write of another one, although other dependencies put it after that transaction.",
        "reads that are not all from one snapshot, or updates of a value that was replaced in between",
    ),
    "G-nonadjacent": (
        "In a cycle of dependencies, several transactions missed a write of the next one, but no two in a row.",
        "snapshots on different replicas that hold transactions in different orders",
    ),
    "G2-item": (
        "In a cycle of dependencies, two transactions in a row missed a write of the next one, as in write skew.",
        "snapshot isolation, which allows it; under serializability, a conflict that was not detected",
    ),
    "G2": (
        "As G2-item, but a scan missed a row that the next transaction inserted, or changed so that it matches.",
        "snapshot isolation, which allows it; under serializability, locks or checks of rows without the gaps",
    ),
    "PMP": (
        "A scan did not return a row that its transaction found at another time: predicate-many-preceders.",
        "scans that are not from one snapshot, or an index that has no versions",
    ),
    "OTV": (
        "A transaction saw a write of another one, and then missed one: the observed transaction vanishes.",
        "commits that become visible key by key, or reads that see uncommitted data",
    ),
    "internal": (
        "A read contradicts an earlier write or read of its own transaction.",
        "reads that take no notice of the transaction's own writes, or see those of others in between",
    ),
    "row nobody wrote": (
        "An update or a delete found a row that no write explains.",
        "a wrong count of changed rows, or a row that was there before the test",
    ),
    "malformed scan": (
        "A scan returned a row twice, or a row that its predicate excludes.",
        "an index that is out of step with its table, or a row that moved while it was scanned",
    ),
    "future read": (
        "A transaction read a value before it wrote it itself.",
        "steps done in another order than they were sent",
    ),
    "incompatible order": (
        "Two reads of a list disagree on its order: neither result is a prefix of the other.",
        "replicas that apply appends in different orders, or an append that was lost after somebody had read it",
    ),
    "duplicate elements": (
        "A list holds an element twice that was appended once.",
        "a transaction that was sent again and applied again",
    ),
    "cyclic versions": (
        "The writes of a register would have to come before each other in a cycle.",
        "reads that miss writes of transactions which they have seen",
    ),
    "no order": (
        "A few transactions on registers contradict each other, whatever the order of their writes.",
        "start with the marked transaction: it has missed a write",
    ),
}
"""The same for those of transactions, of which docs/reference/models.md has a table."""


def about(anomaly: str, absent: Collection[str] = ()) -> str:
    """The meaning of the name and its usual causes, in a line; "" for a name that a user's model gave."""
    return f"{_entry(anomaly)[0]} {usual_causes(anomaly, absent)}".strip()


def usual_causes(anomaly: str, absent: Collection[str] = ()) -> str:
    """The usual causes in a sentence. A pattern without a name has none, and gets advice instead.

    A cause is left out if it speaks of something that was `absent` in the run, such as a restart.
    """
    causes = _entry(anomaly)[1]
    if anomaly in ("not linearizable", "no order"):
        return f"{causes.capitalize()}."
    if any(thing in causes for thing in absent):
        possible = [each for each in re.split(", (?:or )?", causes) if not any(thing in each for thing in absent)]
        causes = ", or ".join(possible)
    return causes and f"Usual causes: {causes}."


def _entry(anomaly: str) -> tuple[str, str]:
    kind = anomaly.partition(" (")[0].removesuffix("-process").removesuffix("-realtime")
    return MEANINGS.get(anomaly) or OF_TRANSACTIONS.get(kind, ("", ""))
