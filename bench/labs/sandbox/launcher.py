"""The program that forks the processes of nodes. It compiles the student's files, but runs none of them."""

import gc
import os
import signal
import socket
import sys
from importlib import import_module
from typing import Final, NoReturn

import msgspec

from ..sources import CONTRACT, Importer
from . import confinement, wire
from .guest import Guest

LIBRARY: Final = (
    "__future__ abc array base64 bisect collections collections.abc contextlib copy dataclasses decimal enum fractions "
    "functools hashlib heapq itertools json logging math operator pickle pprint random re statistics string struct "
    "textwrap types typing zlib"
)
"""The modules that are loaded for students, who cannot load any themselves."""


def main() -> None:
    """Read the sources from the socket that is standard input. Then fork a node for each socket that arrives."""
    control = socket.socket(fileno=0)
    for module in LIBRARY.split():
        import_module(module)
    confinement.limit()
    wire.send(control, None)
    importer = Importer(msgspec.msgpack.decode(wire.receive(control.recv)))
    _hide_package()
    sys.meta_path[:] = [importer]
    gc.freeze()
    wire.send(control, None)
    children: dict[bytes, int] = {}
    while True:
        try:
            name, descriptors, _, _ = socket.recv_fds(control, 100, 1)
        except ConnectionResetError:  # the bench was killed
            name, descriptors = b"", []
        for ended in [name] if name else list(children):
            if ended in children:
                os.kill(children[ended], signal.SIGKILL)
                os.waitpid(children[ended], 0)
        if not name:
            os._exit(0)
        with socket.socket(fileno=descriptors[0]) as channel:
            children[name] = os.fork()
            if not children[name]:
                control.close()
                _live(name.decode(), channel)


def _hide_package() -> None:
    """Replace the package by a module with the node contract only."""
    for name in [name for name in sys.modules if name.partition(".")[0] == "splitbrain"]:
        del sys.modules[name]
    sys.modules["splitbrain"] = CONTRACT


def _live(name: str, channel: socket.socket) -> NoReturn:
    try:
        guest = Guest(name)
        try:
            if confinement.AVAILABLE:
                confinement.confine()
        except OSError as error:
            wire.send(channel, str(error))
        else:
            wire.send(channel, "")
            guest.serve(channel)
    finally:
        os._exit(0)


if __name__ == "__main__":
    main()
