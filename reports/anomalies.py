"""The meaning of each anomaly, for reports that are read without the manual.

docs/generate.py copies them into the manual.
"""

from collections.abc import Mapping
from typing import Final

MEANINGS: Final[Mapping[str, str]] = {
    "stale read": "A read returned an old value, although a newer write had been acknowledged before the read began.",
    "lost write": (
        "A write that was acknowledged or read is gone: the last read misses it, or later writes "
        "build on the value before it."
    ),
    "stale read or lost write": (
        "A read misses an acknowledged change. The run was stopped before later reads could show whether it is gone."
    ),
    "value nobody wrote": "A value was found that no operation of the history writes.",
    "value of another key": (
        "A value was found that no operation writes to this key, but that had been written to one other key."
    ),
    "read before its write": "A value was found before the only operation that writes it was called.",
    "refused, yet visible": (
        "The system said that an operation had not taken effect, but its effect was found, or explains a wrong answer."
    ),
    "two successful compare-and-sets of one value": (
        "Two clients both replaced the same value, which was written once."
    ),
    "two puts replaced one version": "Two clients both replaced the same version.",
    "two writes on one condition": (
        "Two conditional writes both succeeded, although they required the same tag, or both a missing object."
    ),
    "refused without cause": (
        "A write was refused because of its condition, but the condition held during the whole request."
    ),
    "one tag for two contents": "An object had the same tag with two contents, so a condition cannot tell them apart.",
    "version nobody wrote": "A value was found with a version that no put gave it.",
    "duplicate append": "A string contains a text more often than that text was appended.",
    "appends in two orders": "Two answers hold the same texts in different orders.",
    "appends out of order": (
        "Two texts are in the wrong order: the later one in the string was acknowledged before the other was sent."
    ),
    "append that answers another string": "An append answered a string that does not end with its text.",
    "put that replaced nothing": "The value from before a put is still there after it.",
    "lost update": "Two increments answered the same count: one of them is lost.",
    "lost increment": "A counter's value misses an acknowledged change.",
    "value out of bounds": "A counter's value is higher or lower than any sum of the changes so far.",
    "went back": "A counter that is only incremented went down, or one that is only decremented went up.",
    "not a number": "A counter's value is not an integer.",
    "money appeared": "The balances add up to more than the bank's total.",
    "money vanished": "The balances add up to less than the bank's total.",
    "two owners": "A lock was given to one client while another held it.",
    "acquired while it was held": "A lock was given out although it was held, or all of its permits were.",
    "token not greater than before": "A fencing token is no greater than one that was given out earlier.",
    "acquired twice": "A client was given a lock that it held already.",
    "released without being held": "A client released a lock that it did not hold, and was told that this was done.",
    "lost element": "An element that had been added is missing, and nobody finds it afterwards.",
    "element nobody added": "An element was found that no client added.",
    "element nobody enqueued": "An element was dequeued that no client enqueued.",
    "element there twice": "A set holds an element twice.",
    "not a set": "The answer of a read is not a list of elements.",
    "reads disagree": "Two reads of a set each found an element that the other did not find.",
    "read before its add": "An element was found before its add was called.",
    "dequeued twice": "Two clients got an element that was put in once.",
    "found empty, yet was not": "A queue or a stack was found empty although there was an element in it all the time.",
    "dequeued before it was enqueued": "An element was taken out before it was put in.",
    "element nobody pushed": "A pop or a peek returned an element that no client pushed.",
    "seen before it was pushed": "A pop or a peek returned an element before its push was invoked.",
    "popped twice": "Two pops returned an element that was pushed once.",
    "stale peek": "A peek returned an element that had already been removed.",
    "out of order": "An element was returned while another one had to leave first.",
    "not linearizable": (
        "No order of the operations shown explains all their answers, and the pattern has no name of its own."
    ),
}
"""The meaning of each name."""

OF_TRANSACTIONS: Final[Mapping[str, str]] = {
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
    "G2": "As G2-item, but a scan missed a row that the next transaction inserted, or changed so that it matches.",
    "PMP": "A scan did not return a row that its transaction found at another time: predicate-many-preceders.",
    "OTV": "A transaction saw a write of another one, and then missed one: the observed transaction vanishes.",
    "internal": "A read contradicts an earlier write or read of its own transaction.",
    "row nobody wrote": "An update or a delete found a row that no write explains.",
    "malformed scan": "A scan returned a row twice, or a row that its predicate excludes.",
    "future read": "A transaction read a value before it wrote it itself.",
    "incompatible order": "Two reads of a list disagree on its order: neither result is a prefix of the other.",
    "duplicate elements": "A list holds an element twice that was appended once.",
    "cyclic versions": "The writes of a register would have to come before each other in a cycle.",
    "no order": "A few transactions on registers contradict each other, whatever the order of their writes.",
}
"""The same for those of transactions, of which docs/reference/models.md has a table."""


def about(anomaly: str) -> str:
    """The meaning of the name; "" for a name that a user's model gave."""
    kind = anomaly.partition(" (")[0].removesuffix("-process").removesuffix("-realtime")
    return MEANINGS.get(anomaly) or OF_TRANSACTIONS.get(kind, "")
