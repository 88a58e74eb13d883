"""Starts a program for which the home of the user `nobody` is $HOME: python nobody_home.py COMMAND...

Java takes its home from /etc/passwd, and not from HOME. An unprivileged server keeps the caller's access to files, so
root's would otherwise create /nonexistent. The script must run in a new mount namespace, as `PREFIX` arranges.
It runs before each start of a server, so it imports only the standard library.
"""

import ctypes
import os
import re
import signal
import sys
import tempfile

PREFIX = (
    *("unshare", "--map-root-user", "--mount", "--propagation", "unchanged", "--"),
    *(sys.executable, "-I", "-S", __file__),
)

_MS_BIND = 0x1000
_HOME_OF_NOBODY = re.compile(rb"^((?:[^:\n]*:){2}65534:(?:[^:\n]*:){2})[^:\n]*", re.MULTILINE)


def main(*command: str) -> None:
    """Mount a changed copy over /etc/passwd, and become the command."""
    home = os.fsencode(os.path.expanduser("~"))
    with open("/etc/passwd", "rb") as users, tempfile.NamedTemporaryFile() as copy:
        copy.write(_HOME_OF_NOBODY.sub(lambda entry: entry[1] + home, users.read()))
        copy.flush()
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.mount(os.fsencode(copy.name), b"/etc/passwd", None, ctypes.c_ulong(_MS_BIND), None) < 0:
            # A container may allow namespaces but no mounts. Most servers need no home, so start it anyway.
            sys.stderr.write(f"splitbrain: `nobody` keeps its usual home: {os.strerror(ctypes.get_errno())}\n")
    for ignored in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and the command would inherit that.
        signal.signal(ignored, signal.SIG_DFL)
    os.execvp(command[0], command)


if __name__ == "__main__":
    main(*sys.argv[1:])
