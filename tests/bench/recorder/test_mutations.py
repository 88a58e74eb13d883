"""No damaged result passes. The oracle is a sequential run of Python's own types, which allows one result per call."""

import queue
import threading
from collections import Counter, defaultdict
from contextlib import suppress
from itertools import count
from random import Random

import pytest
from response_mutations import mutations

from splitbrain import Model, Recorder, UsageError
from splitbrain.bench.recorder import verification

pytestmark = pytest.mark.filterwarnings("ignore:no operations overlapped")
MISSES = (KeyError, queue.Empty, queue.Full, TimeoutError)


class Table(dict):
    """Its `get` raises KeyError, and its updates return nothing."""

    get, put, delete = dict.__getitem__, dict.__setitem__, dict.__delitem__
    contains, len = dict.__contains__, dict.__len__

    def keys(self):
        return [*super().keys()]


class Store(Table):
    """Its updates return a status."""

    get = dict.get

    def put(self, key, value):
        self[key] = value
        return "OK"

    def delete(self, key):
        return self.pop(key, None) is not None

    def cas(self, key, expected, value):
        is_equal = self.get(key) == expected
        if is_equal:
            self[key] = value
        return is_equal

    def incr(self, key):
        self[key] = self.get(key, 0) + 1
        return self[key]


class Exchanger(Store):
    """Its updates return the previous value."""

    def put(self, key, value):
        previous, self[key] = self.get(key), value
        return previous

    def delete(self, key):
        return self.pop(key, None)


class Members(set):
    contains, len = set.__contains__, set.__len__

    def add(self, element):
        is_new = element not in self
        super().add(element)
        return is_new

    def read(self):
        return sorted(self)


class Seats:
    def __init__(self):
        self.free = 10

    def book(self):
        self.free -= 1
        return {"free": self.free, "rows": [self.free // 3]}


SEATS = Model("seats", {"book"}, 10, lambda free, _: [({"free": free - 1, "rows": [(free - 1) // 3]}, free - 1)])
QUEUE = "put_nowait(v) get_nowait() qsize() empty() full()"
KEYED = {"keyed": True}
# Each has a type, its calls with a key `k` or a new value `v`, the arguments of `Recorder`, and a model.
OBJECTS = {
    "table": (Table, "put(k,v) delete(k) put(k,v) get(k) delete(k) contains(k) len() keys()", KEYED, None),
    "store": (Store, "put(k,str(v)) get(k) delete(k) contains(k)", KEYED, None),
    "documents": (Store, "put(k,{'n':[v]}) get(k)", KEYED, "kv"),
    "cas": (Store, "put(k,1) get(k) cas(k,1,v) delete(k)", KEYED, None),
    "counters": (Store, "incr(k) get(k) len()", KEYED, None),
    "exchanger": (Exchanger, "put(k,v) put(k,v) delete(k) put(k,v) delete(k) get(k)", KEYED, None),
    "set": (Members, "add(k) discard(k) contains(k) read() len()", {}, "set"),
    "queue": (lambda: queue.Queue(2), QUEUE, {}, "queue"),
    "stack": (lambda: queue.LifoQueue(2), QUEUE, {}, "stack"),
    "priority-queue": (lambda: queue.PriorityQueue(2), QUEUE, {}, "priority-queue"),
    "lock": (threading.Lock, "acquire() locked() release() locked()", {}, "mutex"),
    "own model": (Seats, "book()", {}, SEATS),
}


def sequential_calls(target, texts, random):
    """Return each call's (method, arguments, result or exception class). Each method first acts on one key."""
    texts, values, calls = texts.split(), count(100), []
    middle = texts if "acquire()" in texts else random.choices(texts, k=6)
    for text in (*texts, *middle, *texts):
        method, _, arguments = text.partition("(")
        arguments = eval(
            f"[{arguments[:-1]}]", {"k": random.choice("ab") if len(calls) >= len(texts) else "a", "v": next(values)}
        )
        try:
            calls.append((method, arguments, getattr(target, method)(*arguments)))
        except MISSES as error:
            calls.append((method, arguments, type(error)))
    return calls


def passes(target, calls, options, model):
    recorder = Recorder(target, shake=False, **options)
    for method, arguments, result in calls:
        with suppress(*MISSES), recorder.record(method, *arguments) as call:
            if result in MISSES:
                raise result
            call.result = result
    try:
        recorder.verify(model)
    except AssertionError, UsageError:
        return False
    return True


def damaged_results(method, result):
    """An exception is a response too: it can replace a value, and a value can replace it."""
    if result in MISSES:
        return [value for _, value in mutations(None)]
    may_miss = result in (None, False) or (method, result) == ("incr", 1)  # Some counters require their key.
    return [*(value for _, value in mutations(result)), *(() if may_miss else MISSES)]


@pytest.mark.slow
@pytest.mark.parametrize("name", OBJECTS)
def test_no_damaged_result_passes(name, share, monkeypatch):
    monkeypatch.setattr(verification, "save_failure", lambda *_: [])
    make, texts, options, model = OBJECTS[name]
    for seed in range(round(10 * share)):
        target = make()
        calls = sequential_calls(target, texts, Random(seed))
        assert passes(target, calls, options, model), calls
        missed = [
            (index, method, result, damaged)
            for index, (method, arguments, result) in enumerate(calls)
            for damaged in damaged_results(method, result)
            if passes(target, [*calls[:index], (method, arguments, damaged), *calls[index + 1 :]], options, model)
        ]
        assert not missed, calls


@pytest.mark.parametrize(
    ("make", "options"), [(dict, {}), (Counter, {"missing": 0}), (lambda: defaultdict(int), {"missing": 0})]
)
def test_dictionaries_pass_whatever_they_hold(make, options, share):
    """The values include the placeholders for a missing key."""
    calls = ("d[k] = v", "d[k] = v", "d[k]", "d.get(k)", "d.get(k, 0)", "d.pop(k)", "d.pop(k, 0)", "k in d", "len(d)")
    for seed in range(round(100 * share)):
        random, recorder = Random(seed), Recorder(make(), keyed=True, shake=False, **options)
        for call in ("d['a'] = 5", "d['a']", *random.choices(calls, k=20)):
            with suppress(KeyError):
                exec(call, {"d": recorder, "k": random.choice("ab"), "v": random.choice((0, 0, 1, None))})
        recorder.verify()
