"""The threads that run background steps in virtual time."""

import sys
from types import SimpleNamespace

import pytest
from traced import needs_tracer

pytestmark = needs_tracer


@pytest.fixture
def clock_and_timers():
    from splitbrain.bench.runtimes.tracer.simulated_clock import SimulatedClock

    due = []
    timers = SimpleNamespace(call=lambda delay, function, *arguments: due.append(lambda: function(*arguments)))
    clock = SimulatedClock(SimpleNamespace(loop=SimpleNamespace(now=lambda: 0), timers=timers))
    yield clock, due
    clock.close()


def test_sys_exit_in_a_background_step_reaches_the_main_thread(clock_and_timers):
    clock, due = clock_and_timers
    clock.spawn(sys.exit)
    with pytest.raises(SystemExit):
        due.pop()()


def test_closing_the_clock_ends_a_waiting_step_without_an_error(clock_and_timers):
    clock, due = clock_and_timers
    is_running = clock.spawn(lambda: clock.sleep(1))
    due.pop()()
    clock.close()
    assert not is_running()
    due.pop()()  # Its timer has no effect.
