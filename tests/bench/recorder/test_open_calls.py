"""A call that never returned fails the check, unless a correct object would wait too."""

import asyncio
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import nullcontext
from random import Random
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from splitbrain import Model, Recorder
from splitbrain.bench.recorder import attributes, waits

pytestmark = pytest.mark.filterwarnings("ignore:no operations overlapped")
STUCK = "^INCONCLUSIVE  calls never returned"


def bounded_queue_step(items, operation):
    if operation.f == "put":
        return [(None, (*items, operation.input))] if len(items) < 2 else []
    return [(items[0], items[1:])] if items else []


def assert_verdict(recorder, model, may_wait):
    if may_wait:
        recorder.verify(model)
    else:
        with pytest.raises(AssertionError, match=STUCK):
            recorder.verify(model)


@pytest.mark.parametrize("method", ["get", "keys"])
def test_a_blocked_thread_is_shown_with_its_stack(method):
    barrier = threading.Barrier(2)

    def blocked_here():
        barrier.wait()
        barrier.wait()

    store = Recorder(SimpleNamespace(incr=lambda: 1, **{method: blocked_here}))
    store.incr()
    with ThreadPoolExecutor(1, "reader") as pool:
        pool.submit(getattr(store, method))
        barrier.wait()
        try:
            with pytest.raises(AssertionError, match=rf"(?s){STUCK}.*{method}\(\) in reader_0.*in blocked_here"):
                store.verify()
            store.verify(allow_open=True)
        finally:
            barrier.wait()


def test_a_call_that_returns_in_the_grace_period_is_checked(monkeypatch):
    result = Future()
    counter = Recorder(SimpleNamespace(incr=lambda: result))
    counter.incr()
    monkeypatch.setattr(waits, "_wait", lambda _seconds: result.set_result(1))
    assert [operation.output for operation in counter.verify()] == [1]


def test_a_blocked_task_fails_during_and_after_its_loop():
    async def blocked_here():
        await asyncio.Event().wait()

    store, tasks = Recorder(SimpleNamespace(incr=lambda: 1, get=blocked_here)), []

    def assert_stuck():
        with pytest.raises(AssertionError, match=f"(?s){STUCK}.*in blocked_here"):
            store.verify()

    async def main():
        store.incr()
        tasks.append(asyncio.create_task(store.get()))
        await asyncio.sleep(0)
        assert_stuck()

    asyncio.run(main())
    assert_stuck()


@pytest.mark.parametrize("model", ["queue", Model("own", {"put", "get"}, (), bounded_queue_step)], ids=["queue", "own"])
@pytest.mark.parametrize("seed", range(16))
def test_a_wait_passes_exactly_if_a_real_queue_would_block(model, seed):
    random, real = Random(seed), asyncio.Queue(2)
    target = SimpleNamespace(put=real.put_nowait, get=real.get_nowait, maxsize=2)
    jobs = Recorder(target)
    for job in range(random.randint(3, 8)):
        if real.empty() or (not real.full() and random.random() < 0.5):
            jobs.put(job)
        else:
            jobs.get()
    target.put = target.get = lambda *_: Future()
    if seed % 2:
        jobs.put(9)
    else:
        jobs.get()
    assert_verdict(jobs, model, real.full() if seed % 2 else real.empty())


@pytest.mark.parametrize(
    ("script", "model", "may_wait"),
    [
        ("0+a 1?a", "mutex", True),
        ("0+a 1?a 0-a", "mutex", False),
        ("0+a 1?b", "mutex", False),
        ("0+a 0?a", "reentrant-mutex", False),
        ("0+a 0?a", "mutex:anybody", True),
        ("0+a 1+b 0?b 1?a", "mutex", False),
        ("0+a 1+b 1?a 2?b", "mutex", True),
        ("0+a 1?a", "semaphore:2", False),
        ("0+a 1+a 1?a", "semaphore:2", True),
    ],
)
def test_waits_for_locks(script, model, may_wait):
    """In `0+a`, thread 0 acquires the lock a. `-` releases it, and `?` waits for it."""
    target = SimpleNamespace(acquire=lambda _: True, release=lambda _: None, wait=lambda _: Future())
    locks = Recorder(target, keyed=True, f={"wait": "acquire"})
    methods = {"+": locks.acquire, "-": locks.release, "?": locks.wait}
    with ThreadPoolExecutor(1) as first, ThreadPoolExecutor(1) as second, ThreadPoolExecutor(1) as third:
        for thread, method, key in script.split():
            (first, second, third)[int(thread)].submit(methods[method], key).result()
    assert_verdict(locks, model, may_wait)


@pytest.mark.parametrize("is_done", [False, True])
def test_join_waits_only_for_unfinished_tasks(is_done):
    jobs = Recorder(SimpleNamespace(put=lambda _: None, get=lambda: 1, task_done=lambda: None, join=lambda: Future()))
    jobs.put(1)
    jobs.join()
    jobs.get()
    if is_done:
        jobs.task_done()
    assert_verdict(jobs, "queue", not is_done)


def test_a_consumer_that_was_just_woken_is_not_stuck():
    async def main():
        jobs = Recorder(asyncio.Queue())
        await jobs.put(1)
        await jobs.get()
        consumers = [asyncio.create_task(jobs.get()) for _ in range(2)]
        await asyncio.sleep(0)
        await jobs.put(2)
        return consumers, jobs.verify()

    _, history = asyncio.run(main())
    assert [operation.outcome for operation in history].count("info") == 2


@pytest.mark.filterwarnings("ignore:no operations overlapped")
@pytest.mark.parametrize("is_cancelled_by_test", [True, False])
def test_a_cancelled_reader_is_not_stuck(is_cancelled_by_test):
    async def read_forever():
        with register.record("read"):
            await asyncio.Event().wait()

    async def main():
        reader = asyncio.create_task(read_forever())
        await asyncio.sleep(0)
        return reader.cancel() and register.verify() if is_cancelled_by_test else None

    register = Recorder(unknown=() if is_cancelled_by_test else asyncio.CancelledError)
    with register.record("write", 1):
        pass
    with register.record("read") as call:
        call.result = 1
    assert len(asyncio.run(main()) or register.verify()) == 3


@pytest.mark.parametrize("is_locked", [False, True])
def test_a_capacity_may_be_a_property_that_needs_a_lock(monkeypatch, is_locked):
    lock = threading.Lock()

    class Jobs:
        @property
        def maxsize(self):
            with lock:
                return 1

        def put(self, job):
            return Future() if job == 3 else None

        def get(self):
            return 1

    jobs = Recorder(Jobs())
    jobs.put(1)
    jobs.get()
    jobs.put(2)
    jobs.put(3)
    monkeypatch.setattr(attributes, "_PROPERTY_SECONDS", 0 if is_locked else None)
    with lock if is_locked else nullcontext():
        assert_verdict(jobs, "queue", may_wait=not is_locked)


@pytest.mark.parametrize(("key", "may_wait"), [("empty", True), ("filled", False)])
def test_each_queue_has_its_own_initial_elements(key, may_wait):
    target = SimpleNamespace(put=lambda key, job: None, get=lambda key: 1 if key == "used" else Future())
    jobs = Recorder(target, keyed=True, initial={"filled": [7], "empty": []})
    jobs.put("used", 1)
    jobs.get("used")
    jobs.get(key)
    assert_verdict(jobs, "queue", may_wait)


def test_a_stuck_call_is_found_if_the_initial_value_is_no_list():
    counter = Recorder(SimpleNamespace(incr=lambda: 6, get=Mock(return_value=Future())), initial=5)
    counter.incr()
    counter.get()
    assert_verdict(counter, None, may_wait=False)


def test_a_release_with_an_unknown_outcome_may_leave_the_lock_held():
    target = SimpleNamespace(acquire=Mock(side_effect=[True, Future()]), release=Mock(side_effect=TimeoutError))
    lock = Recorder(target, unknown=TimeoutError)
    lock.acquire()
    with pytest.raises(TimeoutError):
        lock.release()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(lock.acquire).result()
    assert_verdict(lock, "mutex", may_wait=True)
