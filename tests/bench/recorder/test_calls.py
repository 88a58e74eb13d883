"""Python's calling conventions cause neither false alarms nor empty passes."""

import asyncio
import html
import queue
import re
import sqlite3
import threading
from collections import deque
from concurrent.futures import Future
from contextlib import closing, nullcontext, suppress
from contextvars import Context
from copy import deepcopy
from dataclasses import dataclass
from decimal import Decimal
from enum import Enum
from pathlib import Path
from random import Random
from types import SimpleNamespace

import pytest

from splitbrain import ANY, Model, Recorder, UsageError, check, load

pytestmark = pytest.mark.filterwarnings("ignore:no operations overlapped")


@dataclass
class Job:
    steps: list


class Color(Enum):
    RED = 1


def outcome(recorder, model=None):
    try:
        Recorder.verify(recorder, model)
    except (AssertionError, UsageError) as error:
        return str(error)
    return "VALID"


def replayed(script, **options):
    """Record a script such as `set(1); get() -> 1`. A result that is an exception is raised."""
    recorder = Recorder(**options)
    for line in filter(None, script.split("; ")):
        request, _, response = line.partition(" -> ")
        name, _, arguments = request.partition("(")
        result = eval(response or "None")
        with (
            suppress(LookupError, OSError, SystemExit, queue.Full),
            eval(f"recorder.record({name!r}, {arguments}") as call,
        ):
            if isinstance(result, type):
                raise result
            call.result = result
    return recorder


KEYED = {"keyed": True}
ONE_SLOT = {"target": SimpleNamespace(maxsize=1)}
TWO_DELETES = "put(1, 5); delete(1) -> True; delete(1) -> True; get(1)"
SCRIPTS = [
    # Missing values
    ("get(1, 0) -> 0; put(1, 5); get(1, default=0) -> 5", KEYED, "VALID"),
    ("get(1, 0) -> 0; put(1, 0); get(1, 0) -> 0; get(1) -> 0", KEYED, "VALID"),
    ("put(1, 5); get(1, 0) -> 0", KEYED, "INVALID"),
    ("put(1, 0); get(1, 0) -> 0; delete(1); get(1, 0) -> 0; put(1, 5); get(1, 0) -> 5", KEYED, "VALID"),
    ("put(1, 0); put(1, 5); get(1, 0) -> 0; get(1) -> 5", KEYED, "INCONCLUSIVE.*neither meaning"),
    ("enqueue(None); enqueue(1); dequeue(); dequeue()", {}, "INCONCLUSIVE"),
    ("put(1, 5); pop(1) -> 5; pop(1, 0) -> 0", KEYED, "VALID"),
    ("put(1, 5); pop(1) -> 5; pop(1) -> 5", KEYED, "INVALID"),
    ("get(1, 0) -> 0; incr(1) -> 1; decr(1) -> 0; get(1, 0) -> 0", KEYED, "VALID"),
    ("set(1); get() -> 1; delete(); get() -> -1", {}, "INCONCLUSIVE.*missing="),
    ("set(1); get() -> 1; delete(); get() -> -1", {"missing": -1}, "VALID"),
    ("set(1); get() -> KeyError", {"missing": LookupError}, "INVALID"),
    ("set(1); delete() -> KeyError", {"missing": KeyError}, "INVALID"),
    ("set(1); set(2) -> KeyError; get() -> 1", {"missing": KeyError}, "INCONCLUSIVE  set.. raised KeyError"),
    ("set(1); set(None); get()", {}, "VALID"),
    ("dequeue(); enqueue(None); enqueue(1); dequeue(); dequeue() -> 1", {}, "VALID"),
    # Exceptions
    ("set(1); get() -> 1; get() -> OSError", {}, "INCONCLUSIVE  get.. raised OSError.*Traceback.*raise result"),
    ("get() -> FileNotFoundError; delete() -> KeyError; set(1); get() -> 1", {}, "VALID"),
    ("set(1); get() -> 1; get() -> KeyError", {}, "INCONCLUSIVE.*missing=KeyError.*Otherwise"),
    ("set(1); get() -> 1; get() -> KeyError", {"unknown": KeyError}, "VALID"),
    ("set(1); get() -> 1; delete() -> KeyError", {}, "INCONCLUSIVE.*missing=KeyError"),
    ("inc(1) -> 1; inc(1) -> KeyError", {**KEYED, "missing": KeyError}, "INVALID"),
    ("enqueue(1); enqueue(2); dequeue() -> 1; dequeue() -> TimeoutError", {}, "INCONCLUSIVE.*missing=TimeoutError"),
    ("enqueue(1) -> queue.Full; enqueue(2); dequeue() -> 1", {}, "INCONCLUSIVE.*failed=Full"),
    ("set(1); get() -> '1'; get() -> KeyError; set(2); get() -> '2'", {}, "INCONCLUSIVE.*KeyError"),
    ("set(1); get() -> 1; get(default=0) -> KeyError", {}, "INCONCLUSIVE  get.. raised"),
    ("set(1); get() -> 1; items() -> KeyError", {"missing": KeyError}, "INCONCLUSIVE  items.. raised"),
    ("inc() -> 1; inc() -> KeyError", {"missing": KeyError}, "INCONCLUSIVE  inc.. raised"),
    ("inc(1) -> 1; inc(2) -> KeyError", KEYED, "VALID"),
    ("enqueue(1); enqueue(2) -> queue.Full; dequeue() -> 1; dequeue() -> TimeoutError", {}, "VALID"),
    ("set(1); set(2) -> OSError; get()", {}, "INVALID.*Traceback"),
    ("set(1); set(2) -> KeyError; get() -> 2", {"missing": KeyError, "failed": KeyError}, "INVALID"),
    ("set(1); set(2) -> TimeoutError; get() -> 2", {"unknown": TimeoutError, "failed": OSError}, "VALID"),
    ("set(1); set(2) -> TimeoutError; get() -> 2", {"unknown": OSError, "failed": TimeoutError}, "INVALID"),
    # The outcomes of updates
    ("set(1); set(2) -> SystemExit; get() -> 1; get() -> 2", {}, "VALID"),
    ("set(1); set(2) -> OSError; get() -> 1; get() -> 2", {"failed": OSError}, "INVALID"),
    ("set(1) -> True; set(2) -> False; get() -> 1", {}, "INCONCLUSIVE.*failed=False"),
    ("set(1) -> True; set(2) -> False; get() -> 1", {"failed": False}, "VALID"),
    ("set(1) -> True; set(2) -> False; get() -> 2", {}, "INCONCLUSIVE.*failed=False"),
    ("set(1) -> True; set(2) -> False; get() -> 2", {"f": {"set": "write"}}, "VALID"),
    ("set(1) -> False; set(2) -> True; get() -> 2", {}, "VALID"),
    ("set(1) -> True; set(2) -> False; get() -> 1; get() -> 2", {"unknown": False}, "VALID"),
    ("set(1) -> True; set(2) -> False; get() -> 2; get() -> 1", {}, "INVALID"),
    ("set(1) -> True; set(2) -> False; get() -> 2", {"failed": False}, "INVALID"),
    ("set(1); set(2) -> 1; get() -> 2", {}, "VALID"),
    ("set(1); set(2) -> 1; set(3) -> 1; get() -> 3", {}, "INCONCLUSIVE.*not the previous values"),
    ("set(1); set(2) -> 1; set(3) -> 1; get() -> 3", {"f": {"set": "write"}}, "VALID"),
    ("set(1) -> 1; set(2) -> 2; get() -> 2", {}, "VALID"),
    ("put(1, 5); delete(1) -> 5; delete(1); get(1)", KEYED, "VALID"),
    ("put(1, 5); delete(1) -> 5; delete(1) -> 5; delete(1); get(1)", KEYED, "INCONCLUSIVE.*not the previous values"),
    ("set(5) -> 11; set(6) -> 14; get() -> 6", {}, "VALID"),
    ("set(5) -> 11; set(6) -> 14; set(7) -> 14; get() -> 7", {}, "INCONCLUSIVE"),
    ("rpush(1, 5) -> 1; rpush(1, 6) -> 2; lpop(1) -> 5; rpush(1, 7) -> 2", KEYED, "VALID"),
    ("rpush(1, 5) -> 1; rpush(1, 6) -> 2; lpop(1) -> 5; rpush(1, 7) -> 1", KEYED, "INCONCLUSIVE.*fit no order"),
    ("add(5) -> 2; add(6) -> 1; read() -> [5, 6]", {}, "INCONCLUSIVE.*add.. were not checked"),
    ("set(1); set(2) -> 1; set(3) -> 1", {"f": {"set": "exchange"}}, "INVALID"),
    ("inc() -> 0; inc() -> 1; get() -> 2", {}, "INCONCLUSIVE.*fetch-add"),
    ("inc() -> 0; inc() -> 1; get() -> 2", {"f": {"inc": "fetch-add"}}, "VALID"),
    ("inc() -> 1; inc() -> 1", {}, "INVALID"),
    ("add(2) -> True; add(9) -> False; get() -> 2", {}, "INCONCLUSIVE.*failed=False"),
    ("add(2) -> True; add(9) -> False; get() -> 2", {"failed": False}, "VALID"),
    ("setnx(1, 5) -> 1; setnx(1, 6) -> 0; cas(1, 5, 7) -> True; get(1) -> 7", KEYED, "VALID"),
    ("add(1); contains(1) -> True; discard(1); contains(1) -> False", {}, "VALID"),
    ("add(1); contains(1) -> False", {}, "INVALID"),
    # Results that might be status codes or echoes in a file
    *((f"{'incr() -> 1; ' * count}get() -> {count}", {}, "INVALID") for count in (2, 4, 6)),
    ("add(2) -> 2; add(3) -> 3; get() -> 5", {}, "INVALID"),
    ("set(199); incr() -> 200; incr() -> 200; get() -> 201", {}, "INVALID"),
    ("add(1) -> True; add(1) -> True; read() -> [1]", {}, "INVALID"),
    ("add(1) -> True; add(1) -> False; read() -> [1]", {}, "VALID"),
    ("add(1) -> True; read() -> [1]", {"initial": [1]}, "INVALID"),
    ("add(1) -> 1; add(1) -> 1; contains(1) -> 1", {}, "INVALID"),
    ("add(1) -> 1; add(1) -> 1", {}, "add may update"),
    ("get(); set('a'); get() -> 'a'", {"initial": ""}, "INVALID"),
    ("get() -> []; set([1]); get() -> [1]", {"initial": []}, "VALID"),
    # The presence of keys
    ("put(1, 5); get(1) -> 5; delete(1) -> True; delete(1) -> False; contains(1) -> False", KEYED, "VALID"),
    ("put(1, 5); delete(1) -> True; delete(1) -> True; delete(1) -> False", KEYED, "INVALID"),
    (TWO_DELETES, KEYED, "INCONCLUSIVE.*invalidate"),
    (TWO_DELETES, {**KEYED, "f": {"delete": "delete"}}, "INVALID"),
    (TWO_DELETES, {**KEYED, "f": {"delete": "invalidate"}}, "VALID"),
    ("put(1, 5); contains(1) -> False; get(1) -> 5", {**KEYED, "evicts": True}, "INVALID"),
    ("put(1, 5); get(1) -> 5; contains(1) -> False", {**KEYED, "evicts": True}, "VALID"),
    ("put(1, 5); get(1) -> 5; contains(1) -> False", KEYED, "INVALID.*evicts=True"),
    ("put(1, 5); pop(1) -> 5; contains(1) -> True", KEYED, "INVALID"),
    ("put(1, None); get(1); contains(1) -> True", KEYED, "VALID"),
    ("contains(1) -> True; put(1, 5); get(1) -> 5", KEYED, "INCONCLUSIVE.*initial="),
    ("contains(1) -> True; put(1, 5); get(1) -> 5", {**KEYED, "initial": {1: 4}}, "VALID"),
    ("put(1, None); get(1); contains(1) -> False", KEYED, "INCONCLUSIVE.*contains.. fit no order"),
    ("incr(1) -> 1; delete(1) -> 1; delete(1) -> 0; contains(1) -> False", KEYED, "VALID"),
    ("incr(1) -> 1; contains(1) -> False", KEYED, "INCONCLUSIVE.*fit no order"),
    # Sizes
    ("put(1, 5); put(2, 6); get(1) -> 5; len() -> 2; keys() -> [b'2', b'1']", KEYED, "VALID"),
    ("put(1, 5); get(1) -> 5; len() -> 2", KEYED, "INCONCLUSIVE.*len.. fit no order"),
    ("put(1, 5); get(1) -> 5; len() -> 2", {**KEYED, "f": {"len": None}}, "VALID"),
    ("put(1, 5); put(2, 6); get(1) -> 5; len() -> 1; keys() -> [2]", {**KEYED, "evicts": True}, "VALID"),
    ("put(1, 5); get(1) -> 5; get(1); keys() -> [1]", {**KEYED, "evicts": True}, "INCONCLUSIVE.*fit no order"),
    ("put(1, 5); get(1) -> 5; contains(1) -> False; len() -> 1", KEYED, "INVALID"),
    ("put(1, 5); get(1) -> 5; values() -> [5]", KEYED, "INCONCLUSIVE.*values.. were not checked"),
    ("put(1, 5); get(1) -> 5; values() -> {1: 5}.values()", KEYED, "VALID"),
    ("enqueue(2); qsize() -> 2; dequeue() -> 1; empty() -> False", {"initial": [1]}, "VALID"),
    ("enqueue(1); enqueue(2) -> queue.Full; dequeue() -> 1; enqueue(3)", ONE_SLOT, "VALID"),
    ("enqueue(1); dequeue() -> 1; enqueue(2) -> queue.Full", ONE_SLOT, "INCONCLUSIVE.*enqueue.. fit no order"),
    ("enqueue(1); enqueue(2); dequeue() -> 1", ONE_SLOT, "INCONCLUSIVE.*enqueue.. fit no order"),
    ("enqueue(1); enqueue(2); dequeue() -> 1", {**ONE_SLOT, "f": {"enqueue": "enqueue"}}, "VALID"),
    # Counters
    ("incr(1) -> 1; delete(1); get(1); incr(1) -> 1", KEYED, "VALID"),
    ("incr() -> 1; delete(); incr() -> 2", {}, "INVALID"),
    ("incr() -> 1; delete(); get() -> 0", {}, "INCONCLUSIVE.*rmw-register:0"),
    ("incr(0.5); get() -> 0.5", {}, "incr.. got the amount 0.5"),
    # Conversions
    ("set('a'); get() -> b'a'; set(7); get() -> b'7'", {}, "VALID"),
    ("set(True); get() -> 1; set(2); get() -> 2.0", {}, "VALID"),
    ("set(7); get() -> '7'", {}, "INCONCLUSIVE.*as_text=True"),
    ("set(7); get() -> '7'; incr() -> 8; get() -> '8'", {"as_text": True}, "VALID"),
    ("set(7); get() -> '7'", {"as_text": False, "initial": None}, "INCONCLUSIVE.*convert"),
    ("set('a'); get() -> 'a'; get() -> b'a'", {}, "INCONCLUSIVE.*as_text=True"),
    ("set(7); set(8); get() -> b'7'", {}, "INVALID"),
    ("set('7'); incr() -> 8; get() -> b'8'", {}, "VALID"),
    ("set([1]); get() -> '[1]'", {}, "INCONCLUSIVE.*convert"),
    ("set('aa'); get() -> 'aa'; set('bb'); get() -> 'ab'", {}, "INVALID"),
    ("put(1, 5); get(1.0) -> 5; get((0.5, True)); put('a', 6); get(b'a')", KEYED, "VALID"),
    ("put('a', 6); get(b'a') -> 6", KEYED, "INCONCLUSIVE.*same key"),
    ("sadd(1, 4) -> 1; smembers(1) -> {b'4'}", KEYED, "VALID"),
    ("append('a') -> 1; append('b') -> 2; get() -> b'ab'", {}, "VALID"),
    ("append('a'); append('b'); get() -> 'ba'", {}, "INVALID"),
    ("set(1); append('b'); get() -> b'1b'", {}, "append needs strings"),
    # Initial contents
    ("append('b'); get() -> 'ab'", {}, "INCONCLUSIVE.*initial="),
    ("get(1) -> 5; put(1, 5); get(1) -> 5", KEYED, "INCONCLUSIVE.*initial="),
    ("get(1) -> 5; put(1, 5); get(1) -> 5", {**KEYED, "initial": None}, "INVALID"),
    ("get(1) -> b'5'; get(2); put(1, 6); delete(1); get(1)", {**KEYED, "initial": {1: 5}}, "VALID"),
    ("inc(); decr(); get() -> 5", {}, "INCONCLUSIVE.*initial="),
    ("inc(); get() -> -5", {}, "INCONCLUSIVE.*initial="),
    ("inc(); decr(); get() -> 5", {"initial": 5}, "VALID"),
    ("get() -> 0; inc(); decr(); get() -> 1", {}, "INVALID"),
    ("append(2); popleft() -> 1", {}, "INCONCLUSIVE.*initial="),
    ("append(2); popleft() -> 1", {"initial": [1]}, "VALID"),
    ("add(2); contains(1) -> True", {}, "INCONCLUSIVE.*initial="),
    # Eviction
    ("set(1, ttl=5); get() -> 1; get()", {"evicts": True}, "VALID"),
    ("set(1); set(2); get() -> 1", {"evicts": True}, "INVALID"),
    ("set(1); get(); get() -> 1", {"evicts": True}, "INVALID"),
    ("set(1); get()", {"evicts": True}, "INCONCLUSIVE  no read found a value"),
    ("set(1); get()", {}, "INVALID.*evicts=True"),
    ("set(1); get()", {"target": SimpleNamespace(maxsize=1)}, "INCONCLUSIVE.*evicts=True"),
    ("set(1); get()", {"target": SimpleNamespace(maxsize=1), "evicts": False}, "INVALID"),
    ("append(1); append(2); popleft() -> 2", {"target": deque(maxlen=1)}, "INCONCLUSIVE.*maxlen"),
    # Empty passes
    ("", {}, "INCONCLUSIVE  no operations were recorded"),
    ("set(1) -> OSError", {"unknown": OSError}, "INCONCLUSIVE  no operation succeeded; 1 raised OSError"),
    ("set(1) -> OSError; get()", {"unknown": OSError}, "INCONCLUSIVE  no update succeeded"),
    ("set(1); get() -> OSError", {"unknown": OSError}, "INCONCLUSIVE.*only writes"),
    ("get(1); put(1, 5); get(2)", KEYED, "INCONCLUSIVE  no call observed"),
    # Calls without a certain meaning
    ("set(1); clear(); get()", {}, "unknown operation clear: pass f="),
    ("set(1); get_all() -> [1]", {}, "unknown operation get_all"),
    ("save(1); stats(); close(); get() -> 1", {"f": {"save": "write", "stats": None}}, "VALID"),
    ("set(1, 5, nx=True)", KEYED, "the argument nx"),
    ("set(1, 5)", {}, "the argument 5.*keyed=True"),
    ("put(1); get() -> 1", {}, "put may write"),
    ("add(1, 5) -> True; get(1) -> 5", KEYED, "add.. may create"),
    ("acquire(); acquire()", {}, "name the type of lock"),
    ("push(1); push(2); pop() -> 1", {}, "INCONCLUSIVE.*'queue'"),
    ("set(1); get() -> ...", {}, "record.* has no result"),
]


@pytest.mark.parametrize(("script", "options", "expected"), SCRIPTS)
def test_scripts(script, options, expected):
    message = outcome(replayed(script, **options))
    assert re.match(expected, message, re.DOTALL), message
    if script and message.startswith(("INVALID", "INCONCLUSIVE")):
        (saved,) = Path("runs").glob("recorded/*")
        if "Recheck:" in message or message.startswith("INVALID"):
            verdict = check(saved)
            assert not verdict
            assert (verdict.grade == "invalid") == message.startswith("INVALID")
        else:
            doubt = message.splitlines()[0].removeprefix("INCONCLUSIVE  ")
            assert doubt == load(saved).source.unresolved
            assert doubt[1:] in html.unescape((saved / "report.html").read_text())


@pytest.mark.parametrize("kind", [queue.Queue, queue.SimpleQueue, queue.LifoQueue, queue.PriorityQueue])
def test_standard_queues(kind):
    jobs = Recorder(kind(), missing=queue.Empty)
    jobs.put(2, True, 1)
    jobs.put(timeout=1, item=1)
    jobs.put_nowait(3)
    assert {jobs.get(False), jobs.get(timeout=1), jobs.get_nowait()} == {1, 2, 3}
    with pytest.raises(queue.Empty):
        jobs.get(block=False)
    assert [operation.outcome for operation in jobs.verify()] == ["ok"] * 7


@pytest.mark.parametrize("value", [None, object(), Future(), float("nan"), b"\xff", {1: {2}}, Job([]), 2**70, len])
def test_any_object_is_an_element(value):
    jobs = Recorder(queue.Queue())
    jobs.put(value)
    assert jobs.get() is value
    put, get = jobs.verify()
    assert put.input == get.output


@pytest.mark.parametrize("copy", [lambda job: job, deepcopy], ids=["by reference", "by value"])
def test_values_may_be_mutated(copy):
    items = deque()
    jobs = Recorder(SimpleNamespace(enqueue=lambda job: items.append(copy(job)), dequeue=items.popleft))
    job = Job([Decimal(1)])
    jobs.enqueue(job)
    job.steps.append(job)
    jobs.enqueue(job)
    jobs.dequeue().steps.clear()
    jobs.dequeue()
    jobs.verify()


@pytest.mark.parametrize("method", ["incr", "add"])
@pytest.mark.parametrize(
    ("parameters", "arguments", "sums", "expected"),
    [
        ("expiry, amount=1", [60], [1, 2], "VALID"),
        ("expiry, amount=1", [60], [1, 1], "INVALID"),
        ("ttl_seconds=30, by=2", [], [2, 4], "VALID"),
        ("ttl=30", [], [1, 2], "VALID|INCONCLUSIVE  the argument ttl of add"),
        ("window, amount=1", [60], [1, 2], "INCONCLUSIVE  the argument window"),
        ("limit=9", [], [1, 2], "INCONCLUSIVE  the argument limit"),
        ("weight", [5], [5, 10], "VALID"),
        ("weight=1", [], [1, 1], "INVALID"),
        ("delta", [5], [5, 5], "INVALID"),
    ],
)
def test_a_violation_never_rests_on_a_guessed_amount(method, parameters, arguments, sums, expected):
    update = eval(f"lambda key, {parameters}: next(sums)", {"sums": iter(sums)})
    counter = Recorder(SimpleNamespace(**{method: update}), keyed=True, evicts=False)
    for _ in sums:
        getattr(counter, method)("a", *arguments)
    assert re.match(expected, outcome(counter, "counter"))


@pytest.mark.parametrize(
    ("outer", "inner", "warns"),
    [("get a", "get a", True), ("delete a", "get b", True), ("delete a", "get a", False), ("get a", "delete a", False)],
)
def test_only_conflicting_calls_count_as_an_overlap(outer, inner, warns, recwarn):
    store = replayed("put('c', 1); get('c') -> 1", keyed=True)

    def call_inner():
        with store.record(*inner.split()) as call:
            call.result = None

    with store.record(*outer.split()) as call:
        call.result = Context().run(call_inner)
    store.verify()
    assert len(recwarn) == warns


def test_subscripts():
    store = Recorder({}, keyed=True, missing=KeyError)
    store["a"] = 1
    assert (store["a"], "a" in store, len(store), list(store)) == (1, True, 1, ["a"])
    del store["a"]
    assert store.get("a", 7) == 7
    assert [(each.f, each.output) for each in store.verify()] == [
        ("write", None),
        ("read", 1),
        ("delete", None),
        ("read", None),
    ]


def test_a_future_is_open_until_it_has_a_result():
    futures = [Future(), Future(), Future(), Future()]
    store = Recorder(SimpleNamespace(set=futures.__getitem__, get=iter([None, 0]).__next__), unknown=OSError)
    assert [store.set(number) for number in range(4)] == futures
    store.get()
    futures[0].set_result(None)
    futures[1].cancel()
    futures[2].set_exception(OSError())
    store.get()
    assert [operation.outcome for operation in store.verify(allow_open=True)] == [
        "ok",
        "info",
        "info",
        "info",
        "ok",
        "ok",
    ]


@pytest.mark.parametrize(
    "wrap", [lambda get: get, lambda get: lambda: get(), lambda get: lambda: asyncio.create_task(get())]
)
def test_a_cancelled_call_has_an_unknown_outcome(wrap):
    target = asyncio.Queue()
    jobs = Recorder(SimpleNamespace(put=target.put, get=wrap(target.get)))

    async def main():
        cancelled, waiting = asyncio.ensure_future(jobs.get()), asyncio.ensure_future(jobs.get())
        await asyncio.sleep(0)
        cancelled.cancel()
        await jobs.put(1)
        assert await waiting == 1

    asyncio.run(main())
    assert [(each.outcome, each.output) for each in jobs.verify("queue")] == [("info", None), ("ok", 1), ("ok", None)]


def test_a_block_includes_its_calls():
    store = Recorder({}, keyed=True)
    with store.record("inc", key="a"):
        store["a"] = store.get("a", 0) + 1
    store.get("a")
    assert [operation.f for operation in store.verify()] == ["inc", "read"]


def test_a_call_from_a_callback_is_a_separate_operation():
    class Audited(dict):
        def put(self, key, value):
            self[key] = value
            store["last"] = key
            return self

    store = Recorder(Audited(), keyed=True)
    assert store.put(value=1, key="a").get("last") == "a"
    assert [(each.process, each.key) for each in store.verify()] == [(0, "a"), (1, "last"), (0, "last")]


def test_successive_threads_are_different_processes():
    lock = Recorder(threading.Lock())
    for method in (lock.acquire, lock.release):
        thread = threading.Thread(target=method)
        thread.start()
        thread.join()
    assert [operation.process for operation in lock.verify("mutex:anybody")] == [0, 1]


def test_a_method_with_the_name_of_the_recorders_is_never_guessed():
    target = SimpleNamespace(record=lambda _value: None, verify=lambda: 1)
    with pytest.raises(UsageError, match=r"Recorder.verify\(recorder"):
        Recorder(target).verify()
    recorder = Recorder(target, f={"record": "write", "verify": "read"})
    recorder.record(1)
    recorder.verify()
    assert len(Recorder.verify(recorder)) == 2


@pytest.mark.parametrize("error", [AssertionError, KeyError])
def test_an_object_may_raise_any_error_for_an_unknown_attribute(error):
    class Proxy(dict, nullcontext):
        def __enter__(self):
            return self

        def __getattr__(self, name):
            raise error(name)

    target = Proxy()
    with Recorder(target, keyed=True) as recorder:
        recorder["a"] = 1
        recorder.get("a")
        assert outcome(recorder) == "VALID"
        target.clear()
        recorder.get("a")
        assert outcome(recorder).startswith("INVALID")


def test_a_custom_model_gets_arguments_in_the_order_of_the_signature():
    def move(source, target, amount=1, timeout=None, **options):
        return amount

    bank = Recorder(SimpleNamespace(move=move))
    bank.move(target="b", source="a", timeout=3, note="x")
    (move,) = bank.verify(Model("bank", {"move"}, 0, lambda state, each: [(each.input[2], state)]))
    assert move.input == ("a", "b", 1, ("note", "x"))
    assert "allows any result" in outcome(bank, Model("lax", {"move"}, 0, lambda state, _: [(ANY, state)]))


def test_a_lost_update_in_sqlite():
    recorder = Recorder()
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE TABLE counter AS SELECT 0 AS total")
        (stale,) = database.execute("SELECT total FROM counter").fetchone()
        for total, expected in (("total", "VALID"), (stale, "INVALID")):
            with recorder.record("inc"):
                database.execute(f"UPDATE counter SET total = {total} + 1")
            with recorder.record("read") as call:
                (call.result,) = database.execute("SELECT total FROM counter").fetchone()
            assert outcome(recorder).startswith(expected)


def test_a_weak_pass_warns():
    with pytest.warns(UserWarning, match="no operations overlapped") as caught:
        replayed("get() -> KeyError; set(1); get() -> 1").verify()
    assert [warning.filename for warning in caught] == [__file__]


@pytest.mark.parametrize(
    ("script", "model", "expected"),
    [
        ("transfer(1, 2, 3)", "bank:10", "Recorder does not support the model bank"),
        ("set(1); incr() -> 2", "kv", "the model kv does not support incr()"),
        ("cas(1, 2) -> 7", "cas-register", "operation 0: the output of a cas"),
        ("incr() -> 1; " * 6 + "get() -> 6", "counter-bounds", "INVALID"),
        ("acquire() -> 1; release() -> 1; acquire() -> 1", "lock", "INVALID"),
        ("acquire() -> True; acquire(); release()", "mutex", "VALID"),
    ],
)
def test_named_models(script, model, expected):
    assert outcome(replayed(script), model).startswith(expected)


@pytest.mark.parametrize(
    ("script", "output", "expected"),
    [
        ("go() -> Color.RED", Color.RED, "your model returns"),
        ("go() -> Color.RED", 1, "VALID"),
        ("go() -> Color.RED", 2, "INVALID"),
        ("go() -> [Job([])]", [Job([])], "your model returns"),
        ("go() -> Job([])", {"steps": []}, "VALID"),
        ("go() -> b'a'", b"a", "your model returns"),
        ("go() -> Decimal(3)", 3, "your model would see"),
        ("go([Decimal(3)]) -> 1", 1, "your model would see"),
        ("go(Color.RED) -> 1", 1, "your model would see"),
    ],
)
def test_a_custom_model_uses_plain_data(script, output, expected):
    model = Model("constant", {"go"}, 0, lambda state, _: [(output, state)])
    assert outcome(replayed(script), model).startswith(expected)


def test_a_read_may_not_return_the_object_itself():
    target = SimpleNamespace(get=lambda: target)
    recorder = Recorder(target)
    recorder.get()
    assert "returned the object itself" in outcome(recorder)


def test_the_objects_of_a_pool_may_be_mutated():
    idle = [{"uses": 0}, Job([])]
    pool = Recorder(SimpleNamespace(put=idle.append, get=lambda: idle.pop(0), drain=idle.copy), initial=idle)
    connection = pool.get()
    connection["uses"] += 1
    pool.put(connection)
    connection["uses"] += 1
    pool.drain()
    pool.verify("queue")
    pool.get()
    assert outcome(pool, "queue").startswith("INVALID")


@pytest.mark.parametrize("seed", range(10))
def test_the_presence_of_keys_agrees_with_a_dictionary(seed):
    random, store, lines = Random(seed), {0: 0}, ["put(0, 0)", "get(0) -> 0"]
    for value in range(20):
        name, key = random.choice(["put", "delete", "contains"]), random.randrange(2)
        lines.append(f"put({key}, {value})" if name == "put" else f"{name}({key}) -> {key in store}")
        if name == "put":
            store[key] = value
        elif name == "delete":
            store.pop(key, None)
    options = {"keyed": True, "initial": None, "f": {"delete": "delete"}}
    replayed("; ".join(lines), **options).verify()
    wrong = random.choice([index for index, line in enumerate(lines) if line.endswith(("True", "False"))])
    lines[wrong] = lines[wrong].replace("-> ", "-> not ")
    assert outcome(replayed("; ".join(lines), **options)).startswith("INVALID")
    assert len([*Path("runs").glob("recorded/*/values.jsonl")]) == 1


def test_with_is_forwarded():
    lock = Recorder(threading.Lock())
    with suppress(OSError), lock:
        assert not lock.acquire(blocking=False)
        raise OSError
    lock.acquire()
    assert [each.outcome for each in lock.verify("mutex")] == ["ok", "fail", "ok", "ok"]
    with Recorder(nullcontext(5)) as value:
        assert value == 5
    with pytest.raises(UsageError, match="no context manager"), Recorder({}):
        pass


@pytest.mark.parametrize(("permits", "expected"), [(1, "VALID"), (2, "INVALID")])
def test_async_with_acquires_a_lock(permits, expected):
    lock = Recorder(asyncio.Semaphore(permits))

    async def hold():
        async with lock:
            await asyncio.sleep(0)

    async def main():
        await asyncio.gather(hold(), hold())

    asyncio.run(main())
    assert outcome(lock, "mutex").startswith(expected)
