"""Replaces faults that hit random messages with faults that hit specific ones.

Whether a message is lost depends on how many were sent on its link before it. Removing an unrelated request therefore
changes which messages are lost, and the failure disappears. A fault that names the link, class and time stays in place:

    messages.loss on all, rate 0.2, for 1 s   →   messages.loss on c0 > s2,s3, type Put, rate 1, for 20 ms
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import count
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.affected_message import AffectedMessage
from splitbrain.nemesis.fault import Fault

from ..definition.test import Test
from ..runtimes.nodes.host import messages_of
from ..runtimes.nodes.links import NetworkProfile
from .failure_hints import FailureHints
from .passes import without_orphans

FAMILIES: Final = ("messages.loss", "messages.delay", "messages.duplicate")
MARGIN_NS: Final = 2 * NetworkProfile.slowest
"""Without the other requests, a message may be sent about one round trip earlier or later."""
CONCENTRATED_RATE: Final = 0.6
"""At this rate, a broadcast often reaches only a minority."""
MAX_OPERATIONS: Final = 8
"""The number of operations whose messages are also tried alone."""
MAX_FAULTS: Final = 64
"""A test with more specific faults would be harder to read and to shrink than the original."""


def with_specific_messages(hints: FailureHints, test: Test, operations: Sequence[Operation]) -> Iterator[Test]:
    """Limit the test's random message faults to the messages that they hit during these operations of the run.

    Each retry adds to the timing that must recur. So after the test with all those messages come tests with the
    messages of only one operation.
    """
    for chosen in (operations, *([op] for op in operations[-MAX_OPERATIONS:])):
        proposal = _limited_to(chosen, hints, test)
        if proposal is not None:
            yield proposal


def with_one_message_class(hints: FailureHints, test: Test) -> Iterator[Test]:
    """For each message class, the test with random message faults that hit most of that class throughout the run.

    This widens a race that depended on slow messages: a lost message arrives only with its retry.
    """
    random_faults = _random_faults(test)
    if not random_faults:
        return
    handled = messages_of(hints.setup.with_test(test).deployment.servers)
    affected = (message.type for message in hints.run.timing.affected_messages)
    for name in dict.fromkeys((*handled, *affected)):
        concentrated = partial(replace, type=name, rate=CONCENTRATED_RATE, at=0, lasts=test.time, until=None)
        schedule = (concentrated(fault) if fault in random_faults else fault for fault in test.schedule)
        yield replace(test, schedule=tuple(schedule))


def _random_faults(test: Test) -> list[Fault]:
    return [fault for fault in test.schedule if fault.family in FAMILIES and 0 < fault.rate < 1]


def _limited_to(operations: Sequence[Operation], hints: FailureHints, test: Test) -> Test | None:
    """None if the faults hit no message of these operations, or too many."""
    random_faults = _random_faults(test)
    messages = [message for message in hints.run.timing.affected_messages if _may_belong_to(message, operations, hints)]
    specific = [narrowed for fault in random_faults for narrowed in _specific_faults(fault, messages, hints)]
    if not 0 < len(specific) <= MAX_FAULTS:
        return None
    units = count(1 + max(fault.unit for fault in test.schedule))
    numbered = [replace(fault, unit=next(units)) for fault in specific]
    others = [fault for fault in test.schedule if fault not in random_faults]
    return replace(test, schedule=without_orphans((*others, *numbered)))


def _may_belong_to(message: AffectedMessage, operations: Sequence[Operation], hints: FailureHints) -> bool:
    """Whether it was sent during one of the operations, between servers or on a link of that operation's client."""
    clients = {message.src, message.dst} & {f"c{thread}" for thread in range(hints.run.test.clients)}
    running = (op for op in operations if op.invoked <= message.sent <= (op.completed or message.sent))
    return any(clients <= {op.node} for op in running)  # `clients` is empty for a message between servers.


def _specific_faults(fault: Fault, messages: Sequence[AffectedMessage], hints: FailureHints) -> Iterator[Fault]:
    """One fault for each broadcast or single message that the random fault has hit."""
    receivers: defaultdict[tuple[int, str, str], set[str]] = defaultdict(set)
    for message in messages:
        if message.unit == fault.unit:
            receivers[message.sent, message.src, message.type].add(message.dst)
    for (sent, src, message_class), names in sorted(receivers.items()):
        start = max(0, sent - hints.run.record.started_at - MARGIN_NS)
        links = f"{src} > {','.join(sorted(names))}"
        yield replace(
            fault, on=links, shape="", type=message_class, rate=1.0, at=start, lasts=2 * MARGIN_NS, until=None
        )
