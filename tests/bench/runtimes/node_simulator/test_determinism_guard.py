"""What a simulation forbids to handlers is there for everybody else, and nothing of it remains."""

import logging
import os
import random
import threading
import time
import types
import uuid
from collections.abc import Callable

import pytest
from scripted import MODEL

from splitbrain.bench.runtimes.node_simulator import Simulation
from splitbrain.errors import ContractError
from splitbrain.systems.node import ClientNode, Context, Node
from splitbrain.systems.system import Deployment


def functions() -> list[object]:
    return [time.time, time.sleep, random.random, os.urandom, uuid.uuid4, threading.Thread, *map(type, (time, random))]


ORIGINALS = functions()


def simulate(act: Callable[[], object]) -> None:
    """Have a node do this when it starts."""

    class Doer(Node):
        def start(self, ctx: Context) -> None:
            act()

    Simulation(Deployment({"s1": Doer}, {"s1": "server"}, ClientNode), 0, 1, model=MODEL)


def test_other_threads_see_the_unpatched_functions() -> None:
    inside, done = threading.Event(), threading.Event()

    def act() -> None:
        inside.set()
        done.wait(10)

    simulating = threading.Thread(target=simulate, args=(act,))
    simulating.start()
    inside.wait(10)
    from time import time as kept

    seen = functions()[:-2]
    done.set()
    simulating.join()
    assert seen == ORIGINALS[:-2]
    assert kept is time.time


def test_overlapping_simulations_restore_all_patches() -> None:
    began, ended = [threading.Event() for _ in range(4)], [threading.Event() for _ in range(4)]
    still_refused = []

    def act(number: int) -> None:
        began[number].set()
        ended[number].wait(10)
        with pytest.raises(ContractError):
            time.time()
        still_refused.append(number)

    threads = [threading.Thread(target=simulate, args=(lambda number=number: act(number),)) for number in range(4)]
    for thread, event in zip(threads, began, strict=True):
        thread.start()
        event.wait(10)
    for number in (2, 0, 3, 1):
        ended[number].set()
        threads[number].join()
    assert still_refused == [2, 0, 3, 1]
    assert functions() == ORIGINALS


@pytest.mark.parametrize("error", [ValueError, KeyboardInterrupt, SystemExit])
def test_patches_are_restored_after_an_exception(error: type[BaseException]) -> None:
    def act() -> None:
        raise error

    with pytest.raises((ContractError, error)):
        simulate(act)
    assert functions() == ORIGINALS


def test_a_simulation_within_a_handler_leaves_the_handler_guarded() -> None:
    def act() -> None:
        simulate(lambda: None)
        time.time()

    with pytest.raises(ContractError, match=r"time\.time would make the run nondeterministic"):
        simulate(act)
    assert functions() == ORIGINALS


def test_a_module_that_is_first_imported_by_a_handler_is_whole() -> None:
    module = types.ModuleType("late")
    simulate(lambda: exec(compile("from time import time", "late.py", "exec"), vars(module)))
    assert vars(module)["time"] is time.time


def test_handlers_may_write_logs(caplog: pytest.LogCaptureFixture) -> None:
    simulate(lambda: logging.getLogger("node").warning("started"))
    assert caplog.messages == ["started"]
