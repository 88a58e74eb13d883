"""The tasks that run background steps in virtual time."""

import signal
import sys
from types import SimpleNamespace

import pytest
from traced import needs_tracer

lazy from splitbrain.bench.runtimes.tracer.simulated_clock import SimulatedClock

pytestmark = needs_tracer


@pytest.fixture
def clock_and_timers():
    due = []
    timers = SimpleNamespace(call=lambda delay, function, *arguments: due.append(lambda: function(*arguments)))
    clock = SimulatedClock(SimpleNamespace(loop=SimpleNamespace(now=lambda: 0), timers=timers))
    yield clock, due
    clock.close()


@pytest.mark.parametrize(
    ("step", "error"),
    [
        (sys.exit, SystemExit),
        (lambda: 1 / 0, ZeroDivisionError),
        (lambda: signal.default_int_handler(signal.SIGINT, None), KeyboardInterrupt),
    ],
)
def test_an_exception_in_a_background_step_reaches_the_main_loop(clock_and_timers, step, error):
    clock, due = clock_and_timers
    is_running = clock.spawn(step)
    with pytest.raises(error):
        due.pop()()
    assert not is_running()


def test_closing_the_clock_ends_all_steps_even_if_a_cleanup_fails(clock_and_timers):
    def fail_to_clean_up():
        try:
            clock.sleep(1)
        finally:
            raise OSError

    clock, due = clock_and_timers
    failing = clock.spawn(fail_to_clean_up)
    due.pop()()
    unstarted = clock.spawn(sys.exit)
    clock.close()
    assert (failing(), unstarted()) == (False, False)


def test_closing_the_clock_ends_a_waiting_step_without_an_error(clock_and_timers):
    clock, due = clock_and_timers
    is_running = clock.spawn(lambda: clock.sleep(1))
    due.pop()()
    clock.close()
    assert not is_running()
    due.pop()()  # Its timer has no effect.
