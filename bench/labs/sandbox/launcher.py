"""The program that forks the processes of nodes. It compiles the student's files, but runs none of them.

launching.py is the other end of the control socket. It is sent `None` as an acknowledgement: once this program has
started, once it has compiled the files, and whenever it has killed all nodes.
"""

import gc
import os
import signal
import socket
import sys
from collections.abc import Callable
from importlib import import_module
from types import CodeType
from typing import Final, NoReturn

import msgspec

from ...runtimes.nodes.determinism_guard import dotted_names
from ..sources import STUDENT_API, Importer
from . import confinement, wire
from .guest import Guest

PRELOADED_MODULES: Final = (
    "__future__ abc array base64 bisect collections collections.abc contextlib copy dataclasses decimal enum fractions "
    "functools hashlib heapq itertools json logging math operator pickle pprint random re statistics string struct "
    "textwrap types typing zlib"
)
"""The modules that are loaded for students, who cannot load any themselves."""


def main() -> None:
    """Compile the sources that arrive on standard input, which is a socket. Then fork nodes on request."""
    control = socket.socket(fileno=0)
    for module in PRELOADED_MODULES.split():
        import_module(module)
    wire.send(control, None)

    with confinement.limited():
        importer = Importer(msgspec.msgpack.decode(wire.receive(control.recv)))
        for code in importer.compiled.values():
            if isinstance(code, CodeType):
                dotted_names(code)  # Warm the cache: this is a third of a node's startup time.

    confine = confinement.prepare()
    _hide_package()
    sys.meta_path[:] = [importer]
    gc.freeze()  # Garbage collections in the forked nodes then skip everything loaded so far.
    wire.send(control, None)
    _serve(control, confine)


def _serve(control: socket.socket, confine: Callable[[], None]) -> NoReturn:
    """Handle requests. A name with a socket starts or replaces that node; a name alone kills all nodes."""
    children: dict[bytes, int] = {}
    while True:
        try:
            name, descriptors, _, _ = socket.recv_fds(control, 100, 1)
        except ConnectionResetError:  # the bench was killed
            name, descriptors = b"", []

        to_kill = [child for child in children if child == name or not descriptors]
        for pid in map(children.pop, to_kill):
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
        if not name:  # The control socket was closed.
            os._exit(0)
        if not descriptors:
            wire.send(control, None)
            continue

        with socket.socket(fileno=descriptors[0]) as channel:
            children[name] = os.fork()
            if not children[name]:
                control.close()
                _run_node(name.decode(), channel, confine)


def _hide_package() -> None:
    """Replace the package by a module with the node contract only."""
    for name in [name for name in sys.modules if name.partition(".")[0] == "splitbrain"]:
        del sys.modules[name]
    sys.modules["splitbrain"] = STUDENT_API


def _run_node(name: str, channel: socket.socket, confine: Callable[[], None]) -> NoReturn:
    try:
        confinement.limit_resources()
        guest = Guest(name)
        try:
            confine()
        except OSError as error:
            wire.send(channel, str(error))
        else:
            wire.send(channel, "")  # No error: the process is confined.
            guest.serve(channel)
    finally:
        os._exit(0)


if __name__ == "__main__":
    main()
