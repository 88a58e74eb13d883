"""Starts and kills servers on loopback, for the scripts that repeat a bug. It needs only Python's standard library."""

import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

HOST = "127.0.0.1"
ports = count(random.randrange(20_000, 30_000))  # Linux takes the ports of outgoing connections from higher numbers.
started = []


class Server:
    """A command that runs in `folder`. The output of all its starts goes to the file `log`, beside that folder."""

    def __init__(self, folder, *command, environment=None):
        self.folder, self.log = folder, folder.with_suffix(".log")
        self.command, self.environment = [*map(str, command)], {**os.environ, **(environment or {})}
        folder.mkdir(parents=True, exist_ok=True)

    def start(self, *wrapper):
        with self.log.open("a") as log:
            options = {"cwd": self.folder, "env": self.environment, "stdout": log, "stderr": log}
            self.process = subprocess.Popen([*wrapper, *self.command], start_new_session=True, **options)
        started.append(self)
        return self

    def send(self, number):
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def kill(self):
        self.send(signal.SIGKILL)
        self.process.wait()
        started.remove(self)
        until(self.is_gone)

    def is_gone(self):
        """Whether all its processes have ended, and so have released their files and ports."""
        states = subprocess.run(["ps", "-o", "stat=", "-s", str(self.process.pid)], capture_output=True).stdout
        return all(state == b"Z" or state.startswith(b"Zs") for state in states.split())

    def has_ended(self):
        return self.process.poll() is not None


def kill_all():
    while started:
        started[-1].kill()


def run_python(folder, code, *wrapper):
    """Runs the code in a new process. Returns the last line of its output, or "killed" if it has written nothing."""
    program = Server(folder, sys.executable, "-c", code)
    program.log.write_text("killed\n")
    until(program.start(*wrapper).has_ended)
    return program.log.read_text().strip().splitlines()[-1]


def killed_before(call, path="", number=1):
    """A wrapper for `Server.start`, which kills the server when it begins this system call on this file."""
    only = ["-P", str(path)] if path else []
    return "strace", "-f", "-o", os.devnull, *only, f"--trace={call}", f"--inject={call}:signal=KILL:when={number}"


@contextmanager
def ext4(folder):
    """Mounts a new file system at `folder`, and gives a function that cuts its power. It needs root.

    The function mounts a copy of the disk in its place. That copy lacks all that was only in the page cache.
    """
    disk, copy = folder.with_suffix(".disk"), folder.with_suffix(".copy")

    def run(*command):
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def cut_power():
        kill_all()
        run("cp", "--sparse=always", disk, copy)
        run("umount", folder)
        run("mount", "-o", "loop", copy, folder)

    folder.mkdir()
    run("mkfs.ext4", "-q", "-b", "4096", disk, "256M")
    run("mount", "-o", "loop", disk, folder)
    try:
        yield cut_power
    finally:
        kill_all()
        run("umount", folder)


def free_port():
    while True:
        with suppress(OSError), socket.create_server((HOST, port := next(ports))):
            return port


def within(seconds, function):
    """The first true result of the function, or None. An OSError counts as a false result."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with suppress(OSError):
            if result := function():
                return result
        time.sleep(0.05)
    return None


def until(function):
    if result := within(60, function):
        return result
    for server in started:
        print(f"{server.log.name} ends with:", *server.log.read_text().splitlines()[-5:], sep="\n  ")
    raise RuntimeError("the servers have not reached the next step within a minute")


def repeat(steps, *programs):
    """Calls `steps` with an empty folder. The exit code is 0 if it returns True, which says that the bug has shown."""
    if missing := [program for program in programs if not shutil.which(program)]:
        sys.exit(f"{missing[0]} is not on the PATH")
    with TemporaryDirectory() as folder:
        try:
            has_shown = steps(Path(folder))
        finally:
            kill_all()
    print("The bug has shown." if has_shown else "The bug has not shown.")
    sys.exit(not has_shown)
