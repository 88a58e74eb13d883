"""A short valid history for each model and each workload, with every kind of answer that it has."""

from functools import cache

from msgspec.structs import replace

from samples.handmade import build
from splitbrain import History, Test, run
from splitbrain.bench.definition.catalogue import SYSTEMS, supported_workloads, system
from splitbrain.histories.event import NemesisEvent

ENTRIES = ((0, "a"), (1, "b"))
REGISTER = [("read", None, None), ("write", 1, None), ("read", None, 1)]
CAS = [("write", 1, None), ("cas", (1, 2), True), ("cas", (1, 3), False), ("read", None, 2)]
SET = [("read", None, ()), ("add", 1, None), ("read", None, (1,)), ("add", 2, None), ("read", None, (1, 2))]
COUNTER = [("add", 2, None), ("read", None, 2), ("inc", None, 3), ("decr", 2, 1), ("read", None, 1)]
QUEUE = [
    ("dequeue", None, None),
    *(("enqueue", n, None) for n in (1, 2, 3)),
    ("dequeue", None, 1),
    ("drain", None, (2, 3)),
]
STACK = [("pop", None, None), ("push", 2, None), ("push", 1, None), ("peek", None, 1), ("pop", None, 1)]
LOCK = [("acquire", None, None), ("release", None, None)] * 2
FENCES = [("acquire", None, 1), ("release", None, None), ("acquire", None, 2), ("release", None, None)]
WATCH = [
    ("put", "a", 1),
    ("delete", None, 2),
    ("watch", 1, ((1, "x", "a"), (2, "x", None))),
    ("compact", 2, None),
    ("watch", 1, 2),
    ("put", "b", 3),
    ("follow", 3, ((3, "x", "b"),)),
    ("drain", 4, ()),
]
LOGS = [
    ("send", "a", 0),
    ("send", "b", 1),
    ("poll", (("x", 0),), (("x", ENTRIES[:1]),)),
    ("commit", (("x", 0),), None),
    ("committed", ("x",), (("x", 0),)),
    ("poll", (("x", 0),), (("x", ENTRIES),)),
    ("poll", (("x", 2),), (("x", ()),)),
]
OBJECTS = [
    ("get", None, None),
    ("create", "a", "t1"),
    ("get", None, ("a", "t1")),
    ("put-if", ("t1", "b"), "t2"),
    ("put-if", ("t1", "c"), False),
    ("get", None, ("b", "t2")),
    ("delete-if", "t2", None),
]
OF_MODELS = {
    "register": REGISTER,
    "cas-register": CAS,
    "cas-register0": CAS,
    "kv": [("get", None, ""), ("put", "a", None), ("append", "b", "ab"), ("get", None, "ab")],
    "set": SET,
    "counter": COUNTER,
    "queue": QUEUE,
    "unordered-queue": QUEUE,
    "stack": STACK,
    "priority-queue": STACK,
    "mutex": LOCK,
    "reentrant-mutex": LOCK,
    "fenced-mutex": FENCES,
    "semaphore": LOCK,
    "versioned": [("get", None, (None, 0)), ("put", (5, 0), True), ("put", (6, 0), False), ("get", None, (5, 1))],
    "objects": OBJECTS,
    "versioned-register": [("write", 5, 1), ("cas", (5, 6), 2), ("cas", (5, 7), False), ("read", None, (2, 6))],
    "multi-register": [
        ("txn", (("w", "a", 1), ("append", "b", 2)), (("w", "a", 1), ("append", "b", 2))),
        ("txn", (("r", "a", None), ("r", "b", None)), (("r", "a", 1), ("r", "b", (2,)))),
    ],
    "transactions": [
        ("multi_put", (("a", "1"),), None),
        ("swap", ("a", "b"), ("", "1")),
        ("multi_get", ("b",), ("1",)),
    ],
    "bank": [("read", (0, 1), (5, 5)), ("transfer", (0, 1, 2), None), ("read", (0, 1), (3, 7))],
    "rmw-register": [*CAS, ("exchange", 4, 2), ("fetch-add", 1, 4), ("compare-exchange", (5, 6), 5), ("inc", None, 7)],
    "set-full": SET,
    "total-queue": QUEUE,
    "watch": WATCH,
    "unique-ids": [("generate", None, 1), ("generate", None, 2)],
    "counter-bounds": COUNTER,
    "lock": FENCES,
}
ARGUMENTS = {"semaphore": "semaphore:2", "bank": "bank:5"}
OF_WORKLOADS = {"set": SET, "queue": QUEUE, "watch": WATCH, "objects": OBJECTS, "maelstrom_kafka": LOGS}
"""For workloads that only real programs serve."""
LIKE = {
    "echo": "ping",
    "lin_kv": "register",
    "g_set": "broadcast",
    "g_counter": "counter",
    "pn_counter": "counter",
    "txn_list_append": "append",
    "txn_rw_register": "rw",
}


def sequential_history(calls) -> History:
    """The history of one client that makes these calls, each with its name, input and output."""
    history = build([(0, *call, "ok", 2 * place, 2 * place + 1) for place, call in enumerate(calls)])
    several = {"poll", "commit", "committed"}
    return History(replace(each, key=None) if each.f in several else each for each in history)


def of_model(name: str) -> History:
    return sequential_history(OF_MODELS[name])


@cache
def of_workload(name: str) -> History:
    if name in OF_WORKLOADS:
        return sequential_history(OF_WORKLOADS[name])
    if name == "stale_reads":
        steps = [(0, "write", 1, None, "ok", 0, 1), (0, "read", None, 1, "ok", 40_000, 40_001)]
        return build(steps, nemesis=[NemesisEvent(what="heal", time=10**9)])
    if name in LIKE:
        return of_workload(LIKE[name])
    tested = next(each for each in SYSTEMS if name in supported_workloads(system(each)))
    return run(Test(system=tested, workload=name, seed=1, faults="none", operations=20, clients=2)).history
