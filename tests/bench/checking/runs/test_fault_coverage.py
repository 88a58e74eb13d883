"""Which faults count as tested."""

import pytest

from splitbrain.bench.checking.runs.fault_coverage import is_any_tested
from splitbrain.bench.checking.runs.writes import acknowledged_writes
from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History

FAULT = (10, 20)
TXN_WRITE, TXN_READ = (("append", "x", 1),), (("r", "x", None),)
CASES = {
    "a success during it": (True, [(15, "read", "x", None, None)]),
    "a write read after it": (True, [(1, "write", "x", 1, None), (25, "read", "x", None, 1)]),
    "read only before it": (False, [(1, "write", "x", 1, None), (5, "read", "x", None, 1)]),
    "written only after it": (False, [(22, "write", "x", 1, None), (25, "read", "x", None, 1)]),
    "overwritten": (False, [(1, "write", "x", 1, None), (22, "write", "x", 2, None), (25, "read", "x", None, 2)]),
    "another key": (False, [(1, "write", "x", 1, None), (25, "read", "y", None, None)]),
    "a value with its version": (True, [(1, "put", "x", "a", None), (25, "get", "x", None, ("a", 1))]),
    "appends add up": (True, [(1, "append", "x", "a", None), (25, "get", "x", None, "ab")]),
    "an append reads nothing": (False, [(1, "append", "x", "a", None), (25, "append", "x", "b", None)]),
    "a dequeue reads": (True, [(1, "enqueue", None, 1, None), (25, "dequeue", None, None, 1)]),
    "transactions": (True, [(1, "txn", None, TXN_WRITE, TXN_WRITE), (25, "txn", None, TXN_READ, (("r", "x", (1,)),))]),
    "no known write": (True, [(1, "generate", None, None, 1), (25, "generate", None, None, 2)]),
    "nothing before it": (False, [(22, "generate", None, None, 1), (25, "generate", None, None, 2)]),
}


@pytest.mark.parametrize(("tested", "calls"), CASES.values(), ids=CASES)
def test_a_fault_is_tested_by_a_success_during_it_or_by_a_read_of_an_earlier_write(tested: bool, calls: list) -> None:
    events: list[Event] = []
    for number, (time, f, key, given, output) in enumerate(calls):
        events.append(Invocation(operation=number, process=0, f=f, key=key, input=given, time=time))
        events.append(Completion(operation=number, process=0, outcome="ok", output=output, time=time + 1))
    operations = History.from_events(events).operations
    assert is_any_tested([FAULT], operations, acknowledged_writes(operations, [])) is tested
