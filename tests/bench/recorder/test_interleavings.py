"""Racy and locked objects under seeded schedules. A brute-force search on a separate log is the oracle.

Each method is a generator that yields wherever another client may run, so it works for both threads and tasks.
"""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count
from random import Random
from types import SimpleNamespace

import pytest

from splitbrain import Recorder

pytestmark = pytest.mark.filterwarnings("ignore:no operations overlapped")
CLIENTS = 3


class Cache:
    model, initial = None, None
    stored = cached = None

    def put(self, _key, value):
        yield
        self.stored, self.cached = value, None

    def get(self, _key):
        if (value := self.cached) is None:
            value = self.stored
            yield
            self.cached = value
        return value

    def script(self, client):
        return [("put", "a", client), ("get", "a"), ("get", "a")]

    def expected(self, state, name, *args):
        return (None, args[1]) if name == "put" else (state, state)


class Counter:
    model, initial = None, 0
    total = 0

    def increment(self):
        total = self.total
        yield
        self.total = total + 1

    def get(self):
        yield
        return self.total

    def script(self, _client):
        return [("increment",), ("get",)]

    def expected(self, state, name):
        return (None, state + 1) if name == "increment" else (state, state)


class Queue:
    model, initial = "queue", ()
    items = ()

    def put(self, item):
        yield
        self.items += (item,)

    def get(self):
        items = self.items
        yield
        self.items = items[1:]
        return items[0] if items else None

    def script(self, client):
        return [("put", client), ("get",), ("get",)]

    def expected(self, state, name, *args):
        return (None, state + args) if name == "put" else (state[0] if state else None, state[1:])


class Subject:
    """Runs an object's methods, optionally under a lock, and logs them for the oracle."""

    def __init__(self, target, is_locked):
        self.target, self.is_locked = target, is_locked
        self.is_busy, self.clock, self.log = False, count(), []

    def steps(self, name, *args):
        start = next(self.clock)
        while self.is_locked and self.is_busy:
            yield
        self.is_busy = True
        result = yield from getattr(self.target, name)(*args)
        self.is_busy = False
        self.log.append(SimpleNamespace(start=start, end=next(self.clock), request=(name, *args), result=result))

    def recorder(self, call):
        methods = {name: partial(call, name) for name, *_ in self.target.script(0)}
        return Recorder(SimpleNamespace(**methods), keyed=isinstance(self.target, Cache), shake=False)

    def is_linearizable(self, state, calls):
        for call in calls:
            result, following = self.target.expected(state, *call.request)
            may_be_first = result == call.result and all(call.start < other.end for other in calls)
            if may_be_first and self.is_linearizable(following, [other for other in calls if other is not call]):
                return True
        return not calls


def with_threads(subject, random):
    turns = [threading.Semaphore(0) for _ in range(CLIENTS)]
    running, local = list(turns), threading.local()

    def call(*request):
        for _ in subject.steps(*request):
            random.choice(running).release()
            local.turn.acquire()
        return subject.log[-1].result

    def work(client):
        local.turn = turns[client]
        local.turn.acquire()
        try:
            for name, *args in subject.target.script(client):
                getattr(recorder, name)(*args)
        finally:
            running.remove(local.turn)
            if running:
                random.choice(running).release()

    recorder = subject.recorder(call)
    turns[0].release()
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(work, range(CLIENTS)))
    return recorder


def with_tasks(subject, random):
    async def call(*request):
        for _ in subject.steps(*request):
            for _ in range(random.randrange(4)):
                await asyncio.sleep(0)
        return subject.log[-1].result

    async def work(client):
        for name, *args in subject.target.script(client):
            await getattr(recorder, name)(*args)

    async def main():
        await asyncio.gather(*map(work, range(CLIENTS)))

    recorder = subject.recorder(call)
    asyncio.run(main())
    return recorder


@pytest.mark.slow
@pytest.mark.parametrize("is_locked", [False, True], ids=["racy", "locked"])
@pytest.mark.parametrize("run", [with_threads, with_tasks])
@pytest.mark.parametrize("kind", [Cache, Counter, Queue])
def test_the_verdict_agrees_with_brute_force(kind, run, is_locked):
    violations = 0
    for seed in range(30):
        subject = Subject(kind(), is_locked)
        recorder = run(subject, Random(seed))
        if subject.is_linearizable(kind.initial, subject.log):
            recorder.verify(kind.model)
        else:
            violations += 1
            with pytest.raises(AssertionError, match=r"^INVALID"):
                recorder.verify(kind.model)
    assert (violations == 0) == is_locked
