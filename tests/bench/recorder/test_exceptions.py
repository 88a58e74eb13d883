"""An undeclared exception passes only if a correct object could have raised it from that call, at that time."""

import queue
from concurrent.futures import Future
from contextlib import nullcontext, suppress
from random import Random
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from splitbrain import Recorder

pytestmark = pytest.mark.filterwarnings("ignore:no operations overlapped")


class Versions:
    """A correct store, whose `get` raises IndexError for a missing key."""

    def __init__(self):
        self.versions = {}

    def put(self, key, value):
        self.versions.setdefault(key, []).append(value)

    def get(self, key):
        return self.versions.get(key, [])[-1]

    def delete(self, key):
        self.versions.pop(key, None)


def expecting(is_failure, message):
    return pytest.raises(AssertionError, match=f"^INCONCLUSIVE  {message}") if is_failure else nullcontext()


@pytest.mark.parametrize(("error", "is_failure"), [(queue.Full, False), (ValueError, True)])
def test_a_producer_may_only_report_a_full_queue(error, is_failure):
    jobs = Recorder(SimpleNamespace(put=Mock(side_effect=[None, error]), get=lambda: 1))
    jobs.put(1)
    with suppress(error):
        jobs.put(2)
    jobs.get()
    with expecting(is_failure, r"put\(\) raised ValueError"):
        jobs.verify("queue")


@pytest.mark.parametrize(("options", "is_failure"), [({}, True), ({"evicts": True}, False)])
def test_an_index_error_is_no_missing_value_after_a_write(options, is_failure):
    target = Versions()
    store = Recorder(target, keyed=True, **options)
    store.put(1, 5)
    store.get(1)
    target.versions[1].clear()
    with suppress(IndexError):
        store.get(1)
    with expecting(is_failure, "the verdict depends on the meaning of IndexError"):
        store.verify()


def test_an_index_error_may_be_a_missing_value_during_the_first_write():
    target = Versions()
    store, resumed = Recorder(target, keyed=True), Future()
    target.put = lambda key, value: resumed
    store.put(1, 5)
    with suppress(IndexError):
        store.get(1)
    Versions.put(target, 1, 5)
    resumed.set_result(None)
    store.get(1)
    store.verify()


@pytest.mark.parametrize("methods", [("put", "get"), ("put", "get", "delete")])
def test_a_correct_store_may_report_missing_keys_with_index_errors(methods):
    for seed in range(20):
        random, store = Random(seed), Recorder(Versions(), keyed=True)
        store.put(0, 0)
        store.get(0)
        for value in range(1, 20):
            method, key = random.choice(methods), random.randrange(4)
            with suppress(IndexError):
                getattr(store, method)(*((key, value) if method == "put" else (key,)))
        store.verify()


def test_an_empty_list_may_raise_an_index_error():
    stack = Recorder([])
    stack.append(1)
    stack.pop()
    with suppress(IndexError):
        stack.pop()
    stack.verify("stack")
