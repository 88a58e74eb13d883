"""Results of runs that never happened, for table tests of the code that weighs them."""

from dataclasses import replace as changed
from functools import cache

from msgspec.structs import replace

from splitbrain import History, run
from splitbrain.histories.event import Completion, Invocation
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.record import Crash, Liveness
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.support.units import SECOND

UNSERVED = Liveness(promised=True, met=False, sentence="not served", since=2 * SECOND)


def result_of(test, *operations, episodes=(), **fields):
    """An operation is (f, outcome, second), optionally followed by its key and client. `fields` are of the record."""
    events = []
    for index, operation in enumerate(operations):
        f, outcome, second, key, client = (*operation, *("x", 0)[len(operation) - 3 :])
        ids = {"operation": index, "process": client + index * test.clients}
        events.append(Invocation(**ids, f=f, key=key, node=f"c{client}", time=second * SECOND))
        events.append(Completion(**ids, outcome=outcome, time=second * SECOND + 1))
    succeeded = sum(operation[1] == "ok" for operation in operations)
    tested = RunCounts(succeeded=succeeded, episodes=dict.fromkeys(episodes, 1))
    record = replace(_template().record, tested=tested, sentence=fields.get("reason_code", ""), **fields)
    return changed(_template(), test=test, record=record, history=History.from_events(events))


def failing(failure):
    """Return the fields of a record with no failure (""), `liveness`, or a crash such as `SIGSEGV`."""
    if failure == "liveness":
        return {"grade": "invalid", "liveness": UNSERVED}
    crash = Crash(node="s1", sentence="s1 exited", time=2 * SECOND, origin=Origin("crash", error=failure))
    return {"grade": "crashed", "crashes": (crash,)} if failure else {}


@cache
def _template():
    return run("ping_pong", faults="none", operations=2)
