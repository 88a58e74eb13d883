"""Checks logs whose polls may return only some of the messages, as in Maelstrom's kafka workload.

A poll returns any number of messages from its offset on, without a gap, and may miss the latest ones. By the end, some
client must have received each message. The operations are those of logs.py. An operation without a key acts on several
logs, and its input and output have an entry for each log.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..checker import Budget, Checker
from ..models.values import format_model_value
from ..signatures import Shape, Signature, Signatures
from ..ties import allows_for_ties
from ..verdict import Verdict
from .log_rules import PARTIAL_POLL_RULES
from .logs import SIGNATURES, Entries, check_logs

OFFSETS: Final = Shape("a list of [log, offset]", tuple[tuple[Any, int | None], ...])
MESSAGES: Final = Shape("a list of [log, [[offset, message], …]]", tuple[tuple[Any, Entries], ...])


@dataclass(frozen=True)
class _LogInParts:
    name: str = "log"

    def signatures(self, history: History) -> Signatures:
        multi_log_functions = {each.f for each in history if each.key is None and isinstance(each.input, tuple)}
        multi_log_signatures = {
            "poll": Signature(OFFSETS, MESSAGES, mismatch=_unrequested_log),
            "commit": Signature(OFFSETS),
            "committed": Signature(Shape("a list of logs", tuple), OFFSETS, mismatch=_unrequested_log),
        }
        return SIGNATURES | {f: multi_log_signatures[f] for f in multi_log_functions & multi_log_signatures.keys()}

    @allows_for_ties
    def check(self, history: History, budget: Budget) -> Verdict:
        operations = (part for operation in history for part in split_by_log(operation))
        return check_logs(self.name, history, operations, PARTIAL_POLL_RULES)


log_in_parts: Checker = _LogInParts()
"""Checks logs whose polls may return only some of the messages."""


def split_by_log(operation: Operation) -> Iterator[Operation]:
    """Split an operation on several logs into one operation per log."""
    if operation.key is not None or not isinstance(operation.input, tuple):
        yield operation
        return
    outputs = dict(_pairs(operation.output))
    for key, offset in _pairs(operation.input):
        yield replace(operation, key=key, input=offset, output=outputs.get(key))


def _pairs(logs: Value) -> Iterator[tuple[Value, Value]]:
    """Yield (log, value) for each entry. An entry that is only a log name has the value None."""
    if not isinstance(logs, tuple):
        return
    for entry in logs:
        yield (entry[0], entry[1]) if isinstance(entry, tuple) and len(entry) == 2 else (entry, None)


def _unrequested_log(request: Value, response: Value) -> str:
    requested = dict(_pairs(request))
    for key, _ in _pairs(response):
        if key not in requested:
            return f"the response names the log {format_model_value(key)}, which was not requested"
    return ""
