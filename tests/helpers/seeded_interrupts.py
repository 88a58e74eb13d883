"""Sends Ctrl-C to simulated runs of the C template, and fails if one hangs, raises an error or leaves a process.

    python seeded_interrupts.py COUNT

The working directory has the built template. A seed selects the point of each interrupt: a function of the runtime, and
one of its calls. Every fourth point is inside a request to the tracer: at one of its questions, or in the next wait.
"""

import ctypes
import faulthandler
import os
import signal
import sys
import traceback
from collections import Counter
from contextlib import suppress
from inspect import CO_GENERATOR
from pathlib import Path
from random import Random
from types import CodeType, FrameType

from splitbrain import Fault, run
from splitbrain.bench.runtimes.processes.throttling import process_tree
from splitbrain.bench.runtimes.tracer.machine import Machine

HANG_SECONDS = 60
PR_SET_CHILD_SUBREAPER = 36
INSIDE_REQUEST = Machine.on_query.__code__


def interrupt_next_wait() -> None:
    """Stop the tracer, so that the run cannot get past its wait for the next reply, and interrupt it there."""
    descendants = (process.pid for process in process_tree(os.getpid()))
    tracers = [pid for pid in descendants if b"tracer/program.py" in Path(f"/proc/{pid}/cmdline").read_bytes()]

    def interrupt(*_: object) -> None:
        signal.signal(signal.SIGALRM, signal.SIG_IGN)
        for pid in tracers:
            os.kill(pid, signal.SIGCONT)
        signal.raise_signal(signal.SIGINT)

    for pid in tracers:
        os.kill(pid, signal.SIGSTOP)
    signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)  # It repeats, because a signal just before the wait does not end it.


def run_until(point: tuple[CodeType, int] | None) -> Counter[CodeType]:
    """Interrupt a run at this call of this function. Return the number of calls of each function until then."""
    calls = Counter[CodeType]()

    def on_call(frame: FrameType, *_: object) -> None:
        code = frame.f_code
        if "/bench/runtimes/" in code.co_filename and not code.co_flags & CO_GENERATOR:
            calls[code] += 1
            if (code, calls[code]) != point:
                return
            if code is INSIDE_REQUEST and calls[code] % 2:
                interrupt_next_wait()
            else:
                signal.raise_signal(signal.SIGINT)

    sys.settrace(on_call)
    with suppress(KeyboardInterrupt):
        run("kv:system", seed=1, servers=3, schedule=[Fault(family="kill", at="20ms", lasts="20ms", on="all")])
    sys.settrace(None)
    return calls


def check_interrupt(function: CodeType, number: int) -> None:
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # Orphans remain in the process tree.
    signal.signal(signal.SIGINT, signal.default_int_handler)  # A background job ignores it.
    faulthandler.dump_traceback_later(HANG_SECONDS, exit=True)
    assert run_until((function, number))[function] >= number, "the run did not reach the point"
    assert not process_tree(os.getpid())[1:], "a process was left"


def passes_in_new_process(function: CodeType, number: int) -> bool:
    if pid := os.fork():
        return os.waitpid(pid, 0)[1] == 0
    try:
        check_interrupt(function, number)
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def main(count: int) -> None:
    run_until(None)  # Later runs skip imports and cached functions.
    calls = run_until(None)
    failures = []
    for seed in range(count):
        random = Random(seed)
        function = random.choice([*calls]) if seed % 4 else INSIDE_REQUEST
        number = random.randint(1, calls[function])
        if not passes_in_new_process(function, number):
            failures.append(f"seed {seed}: call {number} of {function.co_qualname}")
    sys.exit("\n".join(failures) or 0)


if __name__ == "__main__":
    main(int(sys.argv[1]))
