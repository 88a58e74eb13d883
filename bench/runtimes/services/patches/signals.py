"""Replacements for signals and processes. A node can signal itself, but no real signal is sent."""

import _posixsubprocess
import _thread
import atexit
import os
import signal
import subprocess
import sys
from errno import EINVAL
from multiprocessing.process import BaseProcess
from types import ModuleType
from typing import Any, Final, NoReturn

from splitbrain.reports.model.origin import CRASH, Origin, exit_name

from ...crashes.crash import CrashError
from ..machine.machine import Machine, PowerCut
from ..machine.unsupported import line_of, rejecting, unsupported_error
from ..network.endpoints import os_error

SINGLE_PROCESS_HINT: Final = "a simulated node is one process: try it with --mode real"
NON_FATAL_SIGNALS: Final = {"SIGCHLD", "SIGCONT", "SIGPIPE", "SIGURG", "SIGWINCH"}
"""Signals that do not end a Python process that has no handler for them."""
SIGNAL_NAMES: Final = {int(member): member.name for member in signal.Signals}


def _handler(machine: Machine, number: int) -> Any:
    if not 0 < number < signal.NSIG:
        raise ValueError("signal number out of range")
    default = signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL
    return machine.signals.handlers.get(number, default)


def _set_handler(machine: Machine, number: int, handler: Any) -> Any:
    if machine.scheduler.running is not machine.scheduler.main:
        raise ValueError("signal only works in main thread of the main interpreter")
    if SIGNAL_NAMES.get(number) in ("SIGKILL", "SIGSTOP"):
        raise os_error(EINVAL)
    before, machine.signals.handlers[number] = _handler(machine, number), handler
    return before


def _set_wakeup(machine: Machine, number: int, **_: Any) -> int:
    before, machine.signals.wakeup = machine.signals.wakeup, number
    return before


def _raise(machine: Machine, number: int = signal.SIGINT) -> None:
    """Run the handler at once, in the thread that sends the signal."""
    handler = _handler(machine, number)
    signals = machine.signals
    signals.interrupted |= number == signal.SIGINT  # so that its KeyboardInterrupt is not taken for Ctrl-C
    if callable(handler):
        if signals.wakeup >= 0:
            os.write(signals.wakeup, bytes([number]))
        handler(number, sys._getframe())
    elif handler == signal.SIG_DFL and SIGNAL_NAMES.get(number) not in NON_FATAL_SIGNALS:
        _crash(machine, SIGNAL_NAMES.get(number, str(number)), -number)


def _kill(machine: Machine, process: int, number: int) -> None:
    if process != os.getpid():
        raise unsupported_error("os.kill of another process", SINGLE_PROCESS_HINT)
    if number:  # Signal 0 only tests whether the process exists.
        _raise(machine, number)


def _exit(machine: Machine, status: int) -> NoReturn:
    _crash(machine, f"os._exit({status})", status & 0xFF)


def _crash(machine: Machine, cause: str, exit_code: int) -> NoReturn:
    """Report that the program has ended itself. A negative `exit_code` is a signal."""
    sentence = f"{line_of(sys._getframe())} ended the program with {cause}"
    machine.fail(CrashError(sentence, Origin(CRASH, error=exit_name(exit_code))))
    raise PowerCut  # unwinds the program, as after a kill


FUNCTIONS: Final[dict[ModuleType, dict[str, Any]]] = {
    signal: {
        "signal": _set_handler,
        "getsignal": _handler,
        "set_wakeup_fd": _set_wakeup,
        "raise_signal": _raise,
        "pthread_kill": lambda machine, thread, number: _kill(machine, os.getpid(), number),
        "siginterrupt": lambda machine, number, flag: None,
        "pause": lambda machine: machine.scheduler.wait(None),
        **{name: rejecting(f"signal.{name}", "use `asyncio.timeout`") for name in ("alarm", "setitimer")},
        **{name: rejecting(f"signal.{name}", "use a handler") for name in ("sigwait", "sigwaitinfo", "sigtimedwait")},
    },
    atexit: {"register": lambda machine, function, /, *args, **kwargs: function},  # A node never exits normally.
    _posixsubprocess: {"fork_exec": rejecting("a process", SINGLE_PROCESS_HINT)},
    _thread: {"interrupt_main": _raise},
    os: {
        "getpid": lambda machine: machine.pid,
        "kill": _kill,
        "abort": lambda machine: _raise(machine, signal.SIGABRT),
        "_exit": _exit,
        **{
            name: rejecting(f"os.{name}", SINGLE_PROCESS_HINT)
            for name in (
                "execv",
                "execve",
                "fork",
                "forkpty",
                "killpg",
                "popen",
                "posix_spawn",
                "posix_spawnp",
                "system",
            )
        },
    },
}

METHODS: Final[dict[tuple[Any, str], Any]] = {
    (subprocess.Popen, "__init__"): rejecting("a process", SINGLE_PROCESS_HINT),
    (BaseProcess, "start"): rejecting("a process", SINGLE_PROCESS_HINT),
}
