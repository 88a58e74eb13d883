"""Runs inside a Python server, and writes its executed lines to a buffer that the tracer drains at each system call.

It starts before `os` can be imported, in any version of Python 3 (_native/lines/python.hpp). It makes no system calls
afterwards, because they would release the global interpreter lock and change the run.
"""

# mypy: ignore-errors

import _thread
import sys

BUFFER_BYTES = 1 << 18
SIZE_BYTES = 8
BUFFER_DESCRIPTOR = 0x5B5B5B5B
"""An invalid descriptor. A `readv` on it tells the tracer the buffer's address."""
MONITORING_TOOL = 4

buffer = memoryview(bytearray(BUFFER_BYTES))
used = buffer[:SIZE_BYTES].cast("Q")
"""The buffer starts with the number of bytes in use, followed by `file:line` entries."""
buffered = set()


def install():
    import posix

    try:  # noqa: SIM105
        posix.readv(BUFFER_DESCRIPTOR, [buffer])
    except OSError:
        pass
    if hasattr(sys, "monitoring"):
        sys.monitoring.use_tool_id(MONITORING_TOOL, "splitbrain")
        sys.monitoring.register_callback(MONITORING_TOOL, sys.monitoring.events.LINE, on_monitored_line)
        sys.monitoring.set_events(MONITORING_TOOL, sys.monitoring.events.LINE)
    else:
        _thread.start_new_thread = start_traced_thread
        sys.settrace(on_call)


def is_library(file):
    return "/lib/python" in file or "-packages/" in file or file.startswith("<")


def record(file, line):
    if not used[0]:  # The tracer has drained the buffer.
        buffered.clear()
    entry = f"{file}:{line}\n".encode(errors="surrogateescape")
    start = SIZE_BYTES + used[0]
    if entry not in buffered and start + len(entry) <= BUFFER_BYTES:
        buffered.add(entry)
        buffer[start : start + len(entry)] = entry
        used[0] += len(entry)


def on_monitored_line(code, line):
    return sys.monitoring.DISABLE if is_library(code.co_filename) else record(code.co_filename, line)


def on_call(frame, event, argument):
    return None if is_library(frame.f_code.co_filename) else on_line


def on_line(frame, event, argument):
    if event == "line" and frame.f_lineno:
        record(frame.f_code.co_filename, frame.f_lineno)
    return on_line


def start_traced_thread(function, arguments, keywords=None, start=_thread.start_new_thread):
    def run():
        sys.settrace(on_call)
        function(*arguments, **(keywords or {}))

    return start(run, ())


if __name__ == "splitbrain_hook":  # recorder.py runs this source under that name.
    install()
