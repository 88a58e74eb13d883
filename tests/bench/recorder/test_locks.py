"""However a lock is used, a correct one is never accused, and one that admits two holders never passes."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, contextmanager, nullcontext, suppress
from itertools import product
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from splitbrain import Recorder, check

pytestmark = pytest.mark.filterwarnings("ignore:no operations overlapped")


def expecting(start):
    return pytest.raises(AssertionError, match=f"^{start}") if start else nullcontext()


def in_another_thread(function):
    with ThreadPoolExecutor(1) as pool:
        pool.submit(function).result()


@pytest.mark.parametrize("keys", [(), ("a",)])
@pytest.mark.parametrize("style", ["eager", "lazy", "trying"])
@pytest.mark.parametrize(("permits", "failure"), [(1, ""), (2, "INVALID")])
def test_guards(style, keys, permits, failure):
    real = asyncio.Semaphore(permits)

    async def eager(*_key):
        await real.acquire()
        return closing(SimpleNamespace(close=real.release))

    @asynccontextmanager
    async def lazy(*_key):
        is_refused = style == "trying" and real.locked()
        async with nullcontext() if is_refused else real:
            yield not is_refused

    lock = Recorder(SimpleNamespace(acquire=eager if style == "eager" else lazy), keyed=bool(keys))

    async def hold():
        if style == "eager":
            with await lock.acquire(*keys):
                await asyncio.sleep(0)
        else:
            async with lock.acquire(*keys):
                await asyncio.sleep(0)

    async def main():
        await asyncio.gather(hold(), hold())

    asyncio.run(main())
    with expecting(failure):
        assert len(lock.verify("mutex")) == 4


def test_an_exception_in_the_block_is_not_the_locks():
    @contextmanager
    def acquire():
        yield

    lock = Recorder(SimpleNamespace(acquire=acquire))
    with pytest.raises(ValueError), lock.acquire():
        raise ValueError
    assert [(each.f, each.outcome) for each in lock.verify("mutex")] == [("acquire", "ok"), ("release", "ok")]


def test_a_guard_releases_once_per_use():
    class Lease(nullcontext):
        def release(self):
            pass

    lock = Recorder(SimpleNamespace(acquire=lambda: Lease()))
    lease = lock.acquire()
    for _ in range(2):
        with lease:
            lease.release()
    lock.acquire().release()
    assert [each.f for each in lock.verify("mutex")] == ["acquire", "release"] * 3


def test_the_objects_of_a_pool_get_no_proxy():
    connection = nullcontext()
    assert Recorder(SimpleNamespace(acquire=lambda: connection, release=lambda _: None)).acquire() is connection


def test_an_unrecorded_release_is_a_question():
    real = threading.Lock()
    lock = Recorder(SimpleNamespace(acquire=lambda: real.acquire() and real.release))
    for _ in range(2):
        release = lock.acquire()
        release()
    with expecting("INCONCLUSIVE.*unrecorded"):
        lock.verify("mutex")


@pytest.mark.parametrize(
    ("is_standard", "permits", "failure"),
    [(True, 1, ""), (False, 1, "INCONCLUSIVE.*anybody"), (True, 2, "INVALID"), (False, 2, "INVALID")],
)
@pytest.mark.parametrize("model", ["mutex", "semaphore:1"])
def test_a_release_by_another_thread(model, is_standard, permits, failure):
    real = threading.Semaphore(permits)
    slots = Recorder(real if is_standard else SimpleNamespace(acquire=real.acquire, release=real.release))
    slots.acquire()
    in_another_thread(slots.release)
    for _ in range(2):
        slots.acquire(blocking=False)
    with expecting(failure):
        slots.verify(model)


@pytest.mark.parametrize("permits", [0, 2])
def test_the_anybody_model_agrees_with_a_real_semaphore(permits):
    for names in product(["acquire", "release"], repeat=4):
        real = threading.Semaphore(permits)
        results = [real.acquire(blocking=False) if name == "acquire" else real.release() for name in names]
        calls = [{"client": n, "op": name, "start": 2 * n, "end": 2 * n + 1} for n, name in enumerate(names)]
        assert (check(calls, f"semaphore:{permits},anybody").grade == "invalid") == (False in results)


@pytest.mark.parametrize(
    ("error", "options", "releases", "failure"),
    [
        (TimeoutError, {}, 1, ""),
        (type("LockTimeout", (Exception,), {}), {}, 1, ""),
        (asyncio.CancelledError, {}, 1, ""),
        (ValueError, {}, 1, "INCONCLUSIVE.*fix the object"),
        (TimeoutError, {}, 2, "INCONCLUSIVE.*may hold the lock"),
        (TimeoutError, {"unknown": TimeoutError}, 1, "INCONCLUSIVE.*may hold the lock"),
        (TimeoutError, {"failed": TimeoutError}, 2, "INVALID"),
    ],
)
def test_a_holder_whose_next_acquire_raises(error, options, releases, failure):
    lock = Recorder(SimpleNamespace(acquire=Mock(side_effect=[True, error]), release=lambda: None), **options)
    lock.acquire()
    with suppress(error):
        lock.acquire()
    for _ in range(releases):
        lock.release()
    with expecting(failure):
        lock.verify("reentrant-mutex")


@pytest.mark.parametrize("make_lock", [threading.Lock, threading.RLock])
def test_positional_options_of_a_native_acquire(make_lock):
    lock = Recorder(make_lock())
    lock.acquire(False)
    lock.release()
    lock.acquire(True, 5)
    assert [operation.f for operation in lock.verify("mutex")] == ["acquire", "release", "acquire"]


def test_a_required_timeout_is_no_input():
    lock = Recorder(SimpleNamespace(acquire=lambda timeout: True, release=lambda: None))
    lock.acquire(timeout=1)
    lock.release()
    assert [operation.input for operation in lock.verify("mutex")] == [None, None]


def test_with_records_a_lock_whose_methods_have_declared_names():
    lock = Recorder(nullcontext(), f={"take": "acquire", "give": "release"})
    with lock:
        pass
    assert [operation.f for operation in lock.verify("mutex")] == ["acquire", "release"]


def test_an_exception_on_another_key_does_not_excuse_a_violation():
    lock = Recorder(SimpleNamespace(acquire=Mock(side_effect=[TimeoutError, True]), release=Mock()), keyed=True)
    with suppress(TimeoutError):
        lock.acquire("b")
    lock.acquire("a")
    lock.release("a")
    lock.release("a")
    with expecting("INVALID"):
        lock.verify("mutex")
