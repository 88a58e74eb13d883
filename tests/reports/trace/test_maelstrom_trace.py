"""The key events of a Maelstrom program are selected from its messages alone."""

from collections.abc import Mapping
from itertools import count
from typing import Any

from samples.handmade import MS, invalid_verdict
from traces import selected

from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.reports.events.schema import IMPORTANT, RELEVANT, Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import Liveness, RunRecord
from splitbrain.reports.model.suspects import one_key_of
from splitbrain.reports.trace.focus import focus_of
from splitbrain.reports.trace.from_messages import trace_of_messages
from splitbrain.reports.trace.index import Index
from splitbrain.reports.trace.key_events import with_key_events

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

    def trace(self, keys: Mapping[str, Value]) -> Trace:
        """The trace of a stale read by the second operation."""
        history = History.from_events(self.events)
        record = RunRecord(
            grade="invalid",
            sentence="",
            facts=(),
            command="",
            again="",
            healed_at=None,
            ended_at=next(self._now) * MS,
            effects=(),
            findings=(),
            liveness=Liveness(promised=False, met=False, sentence=""),
            event_log="",
        )
        run = CheckedRun(record, history, [invalid_verdict(history, "stale read", [0, 1])])
        return with_key_events(Index(trace_of_messages(self.messages, run, keys)), focus_of(run))


def test_the_copies_of_a_write_and_their_replies_are_selected() -> None:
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
    trace = wire.trace({"0": "x"})
    replies = {event.sender: event.message.fields["done"] for event in selected(trace, IMPORTANT, type="copy_ok")}
    assert replies == {"n1": True, "n2": False}
    assert selected(trace, IMPORTANT, type="copy", node="n2")
    assert selected(trace, RELEVANT, kind="drop", node="n3")
    assert len(trace.events) == trace.total == 2 * len(wire.messages) + len(wire.events)


def test_the_reply_of_a_service_is_selected_and_linked_to_its_request() -> None:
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
    trace = wire.trace({})
    (reply,) = selected(trace, IMPORTANT, type="read_ok", sender="seq-kv")
    causes = [(event.kind, event.node) for event in Index(trace).causes(reply)]
    assert causes == [("send", "seq-kv"), ("deliver", "seq-kv"), ("send", "n0")]


def test_transactions_are_narrowed_to_the_key_with_the_missed_write() -> None:
    wire = Wire()
    for operation, steps in enumerate(((("w", 4, 1), ("w", 5, 2)), (("r", 4, 1), ("r", 5, None)))):
        wire.asked(operation, "txn", tuple((f, key, None if f == "r" else it) for f, key, it in steps))
        wire.done(operation, steps)
    [evidence] = invalid_verdict(History.from_events(wire.events), "not linearizable", [0, 1]).evidence
    narrowed = one_key_of(evidence)
    assert narrowed is not None
    assert [(each.f, each.key, each.input, each.output) for each in narrowed.operations] == [
        ("write", 5, 2, None),
        ("read", 5, None, None),
    ]
