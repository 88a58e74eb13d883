"""Checks Kafka-style logs. Each key is a log, and each message is sent once.

- `send` appends a message, and returns its offset.
- `poll` takes an offset, and returns all (offset, message) pairs from there on.
- `commit` takes an offset, and `committed` returns the greatest committed offset.

The rules, in log_rules.py, follow Jepsen's Kafka workload and part 5 of the Gossip Glomers, without transactions.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..findings import verdict
from ..signatures import INTEGER, INTEGER_OR_NIL, Shape, Signature, Signatures
from ..ties import allows_for_ties
from ..unread_writes import unread_writes
from ..verdict import Verdict
from .log_rules import COMPLETE_POLL_RULES, Rule, inconclusive_reason, is_successful_poll, unpolled_sends

type Entries = tuple[tuple[int, Any], ...] | None

SIGNATURES: Final = {
    "send": Signature(output=INTEGER),
    "poll": Signature(INTEGER_OR_NIL, Shape("a list of [offset, message]", Entries)),
    "commit": Signature(INTEGER),
    "committed": Signature(output=INTEGER_OR_NIL),
}


@dataclass(frozen=True)
class _Log:
    name: str = "log"

    def signatures(self, history: History) -> Signatures:
        return SIGNATURES

    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        return check_logs(self.name, history, history.operations, COMPLETE_POLL_RULES)


log: Checker = _Log()
"""Checks logs whose polls return all messages from their offset on."""


def check_logs(name: str, history: History, operations: Iterable[Operation], rules: Sequence[Rule]) -> Verdict:
    """Apply the rules to each log. `operations` are those of the history, split so that each concerns one log."""
    by_key: dict[Value, list[Operation]] = {}
    for operation in operations:
        if operation.f in SIGNATURES:
            by_key.setdefault(operation.key, []).append(operation)
    logs = by_key.values()
    anomalies = [anomaly for each in logs for rule in rules for anomaly in rule(each)]
    unread = [(unpolled_sends(each), [poll for poll in each if poll.f == "poll"]) for each in logs]
    polls = sum(map(is_successful_poll, history))
    subject = "1 poll agrees" if polls == 1 else f"{polls} polls agree"
    summary = f"{subject} with the messages that were sent"
    return verdict(
        name, anomalies, summary, unknown_reason=inconclusive_reason(logs), doubts=unread_writes(history, unread)
    )
