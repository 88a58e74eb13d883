"""Display names for anomalies. The `anomaly` fields and the identity of a failure keep the released identifiers."""

from collections.abc import Mapping
from typing import Final

ANOMALIES: Final[Mapping[str, str]] = {
    "value nobody wrote": "value never written",
    "value of another key": "value from another key",
    "refused, yet visible": "failed write took effect",
    "two successful compare-and-sets of one value": "conflicting compare-and-sets",
    "refused without cause": "spurious precondition failure",
    "one tag for two contents": "tag reused for different content",
    "version nobody wrote": "version never written",
    "append that answers another string": "wrong append result",
    "put that replaced nothing": "old value survived a put",
    "went back": "non-monotonic counter",
    "token not greater than before": "non-increasing fencing token",
    "element nobody added": "element never added",
    "element nobody enqueued": "element never enqueued",
    "element nobody pushed": "element never pushed",
    "element there twice": "duplicate element",
    "found empty, yet was not": "incorrectly reported empty",
    "row nobody wrote": "row never written",
    "configuration nobody made": "configuration never created",
    "wrong answer": "wrong response",
    "malformed answer": "malformed response",
    "given out twice": "duplicate ID",
    "token given out twice": "duplicate fencing token",
    "held by two": "mutual exclusion violated",
    "refused, yet dequeued": "failed enqueue took effect",
    "before what caused it": "effect visible before its cause",
    "at two offsets": "duplicate message",
    "never shown": "message never delivered",
    "offset not greater than before": "non-increasing offset",
    "offset smaller than before": "non-monotonic offset",
    "committed offset went back": "non-monotonic committed offset",
    "revision went back": "non-monotonic revision",
    "invented change": "change never made",
}


def anomaly_name(anomaly: str) -> str:
    """The display name. A leading checker or a trailing log is preserved, as in `kafka: never shown in log "a"`."""
    name, in_log, log = anomaly.partition(" in log ")
    checker, colon, identifier = name.rpartition(": ")
    return checker + colon + ANOMALIES.get(identifier, identifier) + in_log + log
