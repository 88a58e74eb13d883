"""How a violation came about is told from the messages alone, where nobody can look into the nodes."""

from collections.abc import Mapping, Sequence
from itertools import count
from typing import Any

from samples.handmade import MS, judge

from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.reports.story.account import Account
from splitbrain.reports.story.message_steps import overheard
from splitbrain.reports.story.missed_messages import Fates
from splitbrain.reports.story.suspects import one_key_of
from splitbrain.reports.story.trace import Trace
from splitbrain.reports.times import TimeFormat

Message = dict[str, Any]


class Wire:
    """Messages and operations, each a millisecond after the one before."""

    def __init__(self) -> None:
        self.messages: list[Message] = []
        self.events: list[Event] = []
        self._now = count(1)

    def said(self, src: str, dst: str, kind: str = "deliver", **fields: Any) -> None:
        """A message that is sent and arrives, or is lost."""
        sent, came = next(self._now) * MS, next(self._now) * MS
        type_ = fields.pop("type")
        self.messages.append(
            {"time": came, "kind": kind, "src": src, "dst": dst, "sent": sent, "type": type_, "fields": fields}
        )

    def asked(self, operation: int, f: str, value: Value = None) -> None:
        """A client is given an operation: c0 the first, c1 the second, …"""
        time, node = next(self._now) * MS, f"c{operation}"
        self.events.append(
            Invocation(operation=operation, process=operation, f=f, key="x", input=value, time=time, node=node)
        )

    def done(self, operation: int, output: Value = None) -> None:
        """It is answered."""
        self.events.append(
            Completion(operation=operation, process=operation, outcome="ok", output=output, time=next(self._now) * MS)
        )

    def story(self, culprit: Sequence[int], servers: Sequence[str], keys: Mapping[str, Value]) -> list[str]:
        """What is told of these operations, of which the last is wrong."""
        steps = overheard(self.messages, self.events, keys).steps
        [evidence] = judge(History.from_events(self.events), "stale read", culprit).evidence
        trace = Trace(steps, servers)
        return [each.text for each in Account(trace, Fates(trace, (), (), TimeFormat())).of(evidence)]


def test_who_had_refused_what_was_acknowledged_is_named() -> None:
    wire = Wire()
    wire.asked(0, "write", 7)
    wire.said("c0", "n1", type="write", key=0, value=7, msg_id=1)
    wire.said("c0", "n0", type="write", key=0, value=7, msg_id=1)  # n1 passes it on in the client's name
    for number, (peer, took) in enumerate((("n1", True), ("n2", False)), 5):
        wire.said("n0", peer, type="copy", entries=[{"op": {"key": 0, "value": 7}, "term": 3}], msg_id=number)
        wire.said(peer, "n0", type="copy_ok", done=took, in_reply_to=number)
    wire.said("n0", "n3", "drop", type="copy", entries=[{"op": {"key": 0, "value": 7}, "term": 3}], msg_id=9)
    wire.said("n0", "c0", type="write_ok", in_reply_to=1)
    wire.done(0)
    wire.asked(1, "read")
    wire.said("c1", "n2", type="read", key=0, msg_id=2)
    wire.said("n2", "c1", type="read_ok", value=None, in_reply_to=2)
    wire.done(1)
    assert wire.story([0, 1], ["n0", "n1", "n2", "n3"], {"0": "x"}) == [
        "c0 writes x = 7 through n1, and n0 sends copy to n1 and n2, and without success to n3, "
        "and acknowledges it after copy_ok (done true) from n1 and copy_ok (done false) from n2",
        "c1 reads x at n2, which answers null, although it has received x = 7 and answered that with "
        "copy_ok (done false)",
    ]


def test_whoever_passes_an_answer_on_is_not_taken_for_who_gave_it() -> None:
    wire = Wire()

    def through(operation: int, asked: Message, given: Message) -> None:
        wire.asked(operation, asked["type"], asked.get("value"))
        wire.said(f"c{operation}", "n0", **asked, msg_id=operation)
        wire.said("n0", "seq-kv", **asked, msg_id=10 + operation)
        wire.said("seq-kv", "n0", **given, in_reply_to=10 + operation)
        wire.said("n0", f"c{operation}", **given, in_reply_to=operation)
        wire.done(operation, given.get("value"))

    through(0, {"type": "write", "key": "x", "value": 7}, {"type": "write_ok"})
    through(1, {"type": "read", "key": "x"}, {"type": "read_ok", "value": 3})
    assert wire.story([0, 1], ["n0", "seq-kv"], {}) == [
        "c0 writes x = 7 through n0, and seq-kv acknowledges it",
        "c1 reads x through n0, and seq-kv answers 3, although it has received x = 7 and answered that with write_ok",
    ]


def test_of_transactions_the_key_is_told_of_whose_read_misses_something() -> None:
    wire = Wire()
    for operation, steps in enumerate(((("w", 4, 1), ("w", 5, 2)), (("r", 4, 1), ("r", 5, None)))):
        wire.asked(operation, "txn", tuple((f, key, None if f == "r" else it) for f, key, it in steps))
        wire.done(operation, steps)
    [evidence] = judge(History.from_events(wire.events), "not linearizable", [0, 1]).evidence
    narrowed = one_key_of(evidence)
    assert narrowed is not None
    assert [(each.f, each.key, each.input, each.output) for each in narrowed.operations] == [
        ("write", 5, 2, None),
        ("read", 5, None, None),
    ]
