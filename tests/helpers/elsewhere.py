"""Runs commands as on a system that is not Linux: without the modules and attributes that Windows or macOS lack.

    python tests/helpers/elsewhere.py 'list systems' 'demo'

Prints the exit code of each after what it printed. The standard library itself keeps what it needs here.
"""

import asyncio  # noqa: F401 (what is imported before the attributes go keeps what it took of them)
import ctypes  # noqa: F401
import os
import shutil  # noqa: F401
import signal
import socket
import subprocess
import sys
import sysconfig
import types
from importlib import import_module

MODULES = ("resource", "fcntl", "termios", "tty", "pty", "pwd", "grp", "syslog", "readline", "curses")
OF_OS = (
    "fork forkpty getuid geteuid getgid getegid setsid setpgid getpgid killpg mkfifo uname chown fchmod "
    "sched_getaffinity sched_setaffinity pidfd_open memfd_create eventfd setns unshare wait4 waitid getloadavg sysconf "
    "statvfs pipe2 sendfile posix_spawn nice setpriority fdatasync posix_fallocate writev O_CLOEXEC O_DIRECTORY "
    "O_NOFOLLOW WNOHANG"
)
OF_SIGNAL = (
    "SIGKILL SIGSTOP SIGCONT SIGHUP SIGUSR1 SIGUSR2 SIGPIPE SIGALRM SIGCHLD SIGQUIT SIGWINCH SIGXFSZ SIGXCPU "
    "pthread_sigmask pidfd_send_signal setitimer alarm sigwait pause"
)
OF_SOCKET = "AF_UNIX AF_PACKET AF_NETLINK SO_REUSEPORT send_fds recv_fds"


def refuse_link(*arguments: object, **options: object) -> None:
    raise OSError("a required privilege is not held by the client")


def main(commands: list[str]) -> None:
    """Take them away, then run each command."""
    sysconfig.get_config_vars()  # kept from now on: it asks for files that only the real platform has
    for module in (os, signal):
        kept = types.ModuleType(module.__name__)
        vars(kept).update(vars(module))
        setattr(subprocess, module.__name__, kept)
    sys.modules.update(dict.fromkeys(MODULES))  # type: ignore[arg-type]
    for module, names in ((os, OF_OS), (signal, OF_SIGNAL), (socket, OF_SOCKET)):
        for name in names.split():
            if hasattr(module, name):
                delattr(module, name)
    os.symlink = refuse_link
    sys.platform = "darwin"
    run = import_module("splitbrain.bench.cli.main").run
    for command in commands:
        print(f"exit {run(command.split())}")  # noqa: T201


if __name__ == "__main__":
    main(sys.argv[1:])
