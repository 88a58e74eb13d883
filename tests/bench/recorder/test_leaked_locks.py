"""A lock that is never freed fails the check even if all acquires have timeouts, and a correct one passes."""

import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import nullcontext, suppress
from random import Random
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from splitbrain import Recorder

pytestmark = pytest.mark.filterwarnings("ignore:no operations overlapped")
LEAKED = r"^INCONCLUSIVE  acquire\(\) gave up.* although the lock had been released"


def expecting(is_leaked):
    return pytest.raises(AssertionError, match=LEAKED) if is_leaked else nullcontext()


@pytest.mark.parametrize(
    ("results", "options", "is_leaked"),
    [
        ([True, False], {}, True),
        ([True, None], {}, True),
        ([True, TimeoutError], {}, True),
        ([True, False, True, False], {}, True),
        ([True, False, True], {}, False),
        ([True, False], {"failed": False}, False),
        ([True, TimeoutError], {"failed": TimeoutError}, False),
        ([True, TimeoutError], {"unknown": TimeoutError}, False),
        ([True, KeyboardInterrupt], {}, False),
    ],
)
def test_an_acquire_gives_up_on_a_free_lock(results, options, is_leaked):
    lock = Recorder(SimpleNamespace(acquire=Mock(side_effect=results), release=lambda: None), **options)
    for _ in results:
        with suppress(TimeoutError, KeyboardInterrupt):
            if lock.acquire(timeout=1):
                lock.release()
    with expecting(is_leaked):
        lock.verify("mutex")


@pytest.mark.parametrize("is_leaked", [False, True])
def test_a_semaphore_loses_one_of_its_permits(is_leaked):
    real = threading.Semaphore(2)
    semaphore = Recorder(SimpleNamespace(acquire=real.acquire, release=real.release))
    semaphore.acquire()
    semaphore.release()
    if is_leaked:
        real.acquire()
    for _ in range(2):
        for _ in range(sum(semaphore.acquire(blocking=False) for _ in range(3))):
            semaphore.release()
    with expecting(is_leaked):
        semaphore.verify("semaphore:2")


def test_an_overlapping_call_may_explain_a_refusal():
    releasing, acquiring = Future(), Future()
    lock = Recorder(SimpleNamespace(acquire=Mock(side_effect=[True, acquiring]), release=lambda: releasing))
    lock.acquire()
    lock.release()
    lock.acquire(timeout=1)
    releasing.set_result(None)
    acquiring.set_result(False)
    lock.verify("mutex")


def test_a_key_may_have_been_locked_before_the_test():
    locks = Recorder(SimpleNamespace(acquire=lambda key: key == "a", release=lambda key: None), keyed=True)
    locks.acquire("a")
    locks.release("a")
    locks.acquire("b")
    locks.verify("mutex")


def test_keys_may_share_a_lock():
    real = threading.Lock()
    target = SimpleNamespace(acquire=lambda key: real.acquire(blocking=False), release=lambda key: real.release())
    locks = Recorder(target, keyed=True)
    locks.acquire("a")
    locks.release("a")
    assert locks.acquire("b")
    assert not locks.acquire("a")
    locks.verify("mutex")


@pytest.mark.parametrize(
    ("make", "model"),
    [(threading.Lock, "mutex"), (threading.RLock, "reentrant-mutex"), (lambda: threading.Semaphore(2), "semaphore:2")],
    ids=["Lock", "RLock", "Semaphore"],
)
def test_correct_locks_pass_whichever_acquires_give_up(make, model, share):
    def work(lock, seed):
        random = Random(seed)
        for _ in range(8):
            if lock.acquire(timeout=random.choice((0, 1e-4))):
                if random.random() < 0.1:
                    return  # It keeps the lock.
                lock.release()

    for seed in range(round(50 * share)):
        lock = Recorder(make())
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(work, [lock] * 3, range(3 * seed, 3 * seed + 3)))
        lock.acquire(timeout=0)
        lock.verify(model)
