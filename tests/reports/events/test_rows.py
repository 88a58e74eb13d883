"""Values, changes and events as rows."""

import pytest
from msgspec import UNSET, Struct, json

from splitbrain.bench.campaign.output.terminal import fault_list
from splitbrain.bench.runtimes.node_simulator.changes import differences, snapshot_of
from splitbrain.nemesis.effects import new_effect
from splitbrain.nemesis.fault import Effect, Fault, Unit
from splitbrain.reports.events.row_context import RowContext
from splitbrain.reports.events.rows import Row, cells_of, change_text, row_of
from splitbrain.reports.events.schema import Change, Event, KeyEventReason, Message, Node, Send, Trace
from splitbrain.reports.events.values import encode, segment, text
from splitbrain.reports.trace.fault_fields import faults_field

SAME = list(range(100))


@pytest.mark.parametrize(
    ("action", "before", "after", "shown"),
    [
        ("set", 0, 2, "x: 0 → 2"),
        ("set", UNSET, None, "x: unset → null"),
        ("delete", "unset", UNSET, 'x: "unset" → unset'),
        ("append", UNSET, [4, 5], "x += [4, 5]"),
        ("set", "1 ", "1 2 ", 'x += "2 "'),
        ("set", [*SAME, 7], [*SAME, 8], "x: …, 98, 99, 7] → …, 98, 99, 8]"),
    ],
)
def test_state_change_formatting(action, before, after, shown):
    assert change_text(Change(("memory", ".x"), action, before, after)) == shown


def test_a_row_has_the_change_of_the_key_first():
    changes = (Change(("memory", ".count"), "set", 1, 2), Change(("memory", ".data"), "set", after={".x": 1}))
    message = Message("Put", {"id": 7, "key": "x"})
    event = Event(id=0, time=0, kind="deliver", node="s1", sender="c0", message=message, changes=changes)
    assert row_of(event, ["x"]) == Row("c0 → s1", "Put", "key=x id=7", "data.x = 1; count: 1 → 2")


def test_any_value_can_be_stored_and_has_no_address():
    encoded = encode((object(), 2**70, float("nan"), "\ud800", {("a", 1): b"\xff"}))
    assert json.decode(json.encode(encoded)) == encoded
    assert text(encoded).startswith("[<object object>, 1180591620717411303424, nan, ")


def test_different_keys_have_different_segments():
    keys = [1, "1", (1,), (1, 2), ((1, 2),), "$", "a", ".a", None, "null", b"a", ()]
    assert len(set(map(segment, keys))) == len(keys)


def test_a_mutable_struct_in_a_state_is_copied():
    class Entry(Struct):
        value: str

    entry = Entry("nothing")
    before = snapshot_of(entry, set())
    entry.value = "a"
    (change,) = differences((), before, snapshot_of(entry, set()))
    assert (change.path, change.before, change.after) == (("value",), "nothing", "a")


def test_required_faults_distinguish_rejecting_partitions():
    faults = [Fault(unit=unit, family="partition", at=0, lasts=1, reject=bool(unit)) for unit in (0, 1)]
    effects = tuple(new_effect(Unit(fault=fault, grudge=(("a", "b"),)), fault.unit * 10**6) for fault in faults)
    assert faults_field(effects, 0).value == "partition at 0.0 ms, partition (rejecting) at 1.0 ms"
    assert fault_list(effects) == "partition, partition (rejecting)"


def test_only_the_latest_of_many_faults_are_listed():
    kills = [Effect(unit=unit, family="kill", started=(9 - unit) * 10**6) for unit in range(9)]
    assert faults_field(kills[:8], 0).value.count("kill at") == 8
    last = "kill at 6.0 ms, kill at 7.0 ms, kill at 8.0 ms, kill at 9.0 ms"
    assert faults_field(kills, 0).value == f"9 in total, ending with {last}"


def test_a_key_event_omits_the_responses_to_unrelated_operations():
    key = KeyEventReason("selected", 0)
    clients = ("c0", "c1", "c2")
    invocations = (
        Event(id=n, time=0, kind="invoke", node=client, operation=n, key=key if client == "c1" else None)
        for n, client in enumerate(clients)
    )
    sends = tuple(Send(client, Message("Reply")) for client in clients)
    handler = Event(id=3, time=0, kind="timer", node="s1", sends=sends, key=key)
    nodes = tuple(Node(client, "client") for client in clients)
    context = RowContext.of(Trace(format=1, nodes=nodes, events=(*invocations, handler), total=4))
    assert cells_of(handler, context).effects == ("sends Reply to c1",)
