"""The meaning of each anomaly, for reports that are read without the manual.

docs/generate.py copies them into the manual.
"""

from collections.abc import Mapping
from typing import Final

MEANINGS: Final[Mapping[str, str]] = {
    "stale read": "A read returned an old value, although a newer write had been acknowledged before the read began.",
    "lost write": (
        "A write that was acknowledged or read is gone: a later update builds on the value before it, or every "
        "server misses it after recovery."
    ),
    "stale read or lost write": (
        "A read missed an acknowledged write. No later operation shows whether the store still had it."
    ),
    "read of a vanished write": (
        "A read returned a write that was never acknowledged. A later operation missed that write, and it was not seen "
        "again. Either the first read was a dirty read, or the write was committed and then missed."
    ),
    "value nobody wrote": "An operation returned a value that was never written.",
    "value of another key": (
        "An operation returned a value that was never written to this key, but was written to one other key."
    ),
    "read before its write": "A value was read before its only write was invoked.",
    "refused, yet visible": ("The system reported that an operation failed, but its value was observed."),
    "two successful compare-and-sets of one value": (
        "Two clients both replaced the same value, which was written once."
    ),
    "two puts replaced one version": "Two clients both replaced the same version.",
    "two writes on one condition": (
        "Two conditional writes succeeded, although both required the same tag or both required an absent object."
    ),
    "refused without cause": ("A conditional write was rejected, although its condition held for the whole request."),
    "one tag for two contents": "Two different contents of an object had the same tag, so conditions miss the change.",
    "malformed answer": "An operation returned a response that no correct system can give in any state.",
    "version nobody wrote": "A read returned a combination of value and version that no put created.",
    "duplicate append": "A value appears in a string more often than it was appended.",
    "appends in two orders": "Two responses contain the same appended values in different orders.",
    "appends out of order": (
        "An appended value appears after another one, although it was acknowledged before the other was sent."
    ),
    "append that answers another string": "An append returned a string that does not end with the appended value.",
    "put that replaced nothing": "The previous value is still present after a put.",
    "lost update": "Two increments returned the same count, so one of them was lost.",
    "lost increment": "A counter's value does not include an acknowledged update.",
    "value out of bounds": "A counter's value is higher or lower than any sum of the changes so far.",
    "went back": "A counter that is only incremented went down, or one that is only decremented went up.",
    "not a number": "A counter's value is not an integer.",
    "money appeared": "The balances add up to more than the bank's total.",
    "money vanished": "The balances add up to less than the bank's total.",
    "two owners": "A lock was granted to one client while another held it.",
    "acquired while it was held": "A lock was granted while it was held, or a semaphore had no free permit.",
    "token not greater than before": "A fencing token is not greater than one that was issued earlier.",
    "acquired twice": "A client acquired a lock that it already held.",
    "released without being held": "A client successfully released a lock that it did not hold.",
    "lost element": "An added element is missing, and no later operation observes it.",
    "element nobody added": "A read returned an element that was never added.",
    "element nobody enqueued": "A dequeue returned an element that was never enqueued.",
    "element there twice": "A set contains an element twice.",
    "not a set": "A read returned something other than a list of elements.",
    "reads disagree": "Two reads of a set each returned an element that the other missed.",
    "read before its add": "An element was read before its add was invoked.",
    "dequeued twice": "Two dequeues returned an element that was enqueued once.",
    "found empty, yet was not": "A queue or stack was reported empty, but was non-empty for the whole operation.",
    "dequeued before it was enqueued": "An element was dequeued before its enqueue was invoked.",
    "element nobody pushed": "A pop or a peek returned an element that no client pushed.",
    "seen before it was pushed": "A pop or a peek returned an element before its push was invoked.",
    "popped twice": "Two pops returned an element that was pushed once.",
    "stale peek": "A peek returned an element that had already been removed.",
    "out of order": "An element was returned ahead of one that should have been removed first.",
    "not linearizable": (
        "The operations shown have no valid linearization, and the violation matches none of the named anomalies."
    ),
}

TRANSACTION_MEANINGS: Final[Mapping[str, str]] = {
    "G0": "Dirty write: transactions overwrite each other's writes in a cycle.",
    "G1a": "Aborted read: a transaction read a value that an aborted transaction had written.",
    "G1b": "Intermediate read: a transaction read a value that its writer overwrote before it committed.",
    "G1c": "Each transaction in a cycle read or overwrote a write of the previous one, so none can be the first.",
    "G-single": (
        "A transaction missed a write of another one, although other dependencies put it after that transaction."
    ),
    "G-nonadjacent": (
        "In a cycle of dependencies, several transactions missed a write of the next one, but no two in a row."
    ),
    "G2-item": (
        "In a cycle of dependencies, two transactions in a row missed a write of the next one, as in write skew."
    ),
    "G2": "Like G2-item, but a scan missed a row that the next transaction inserted, or changed so that it matches.",
    "PMP": "Predicate-many-preceders: a scan missed a row that the same transaction observed at another time.",
    "OTV": "Observed transaction vanishes: a transaction saw one write of another transaction, then missed one.",
    "internal": "A read contradicts an earlier write or read of its own transaction.",
    "row nobody wrote": "An update or a delete found a row that no write explains.",
    "malformed scan": "A scan returned a row twice, or a row that its predicate excludes.",
    "future read": "A transaction read a value that it only wrote later.",
    "incompatible order": "Two reads of a list disagree on its order: neither result is a prefix of the other.",
    "duplicate elements": "An element that was appended once appears twice in a list.",
    "cyclic versions": "The inferred version order of a register contains a cycle.",
    "no order": "No version order is consistent with the reads of these register transactions.",
}
"""The meanings of transaction anomalies, which docs/reference/models.md lists in a table."""


def meaning_of(anomaly: str) -> str:
    """Return the anomaly's meaning, or "" for an unknown name, such as one from a user's model."""
    # Variants such as `G1c-realtime` share the meaning of `G1c`.
    kind = anomaly.partition(" (")[0].removesuffix("-process").removesuffix("-realtime")
    return MEANINGS.get(anomaly) or TRANSACTION_MEANINGS.get(kind, "")
