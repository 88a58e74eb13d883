"""The image of helper containers, which has `python3` and `nft`. It is made of this machine's own programs.

A *helper* runs in the network of the user's containers, to cut, delay or tunnel traffic. `engine.ask(...)` runs a
command of the container engine, such as `docker images`, and returns its output.
"""

import hashlib
import io
import os
import re
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Iterable, Mapping
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.systems.running.engine import Engine, output_of

from ...arch.host import is_host_architecture

IMAGE_NAME: Final = "splitbrain-helper"
"""A user's image with this name is preferred. The image that Splitbrain builds has a hash as its tag."""
BUILD_COMMAND: Final = f"printf 'FROM alpine\\nRUN apk add nftables python3' | docker build -t {IMAGE_NAME} -"
PYTHON_OPTIONS: Final = ("-I", "-S", "-X", "utf8")
"""The options with which Python needs few files."""
_LIST_MODULES_SCRIPT: Final = """
import collections, contextlib, encodings.ascii, os, queue, random, select, signal, socket, struct, sys, threading
print(*filter(None, (getattr(module, "__file__", "") for module in sys.modules.values())), sep="\\n")
"""
"""Prints the files of the modules that delay_line.py and relay.py need."""


def helper_image(engine: Engine, *, with_nft: bool) -> str:
    """Return the helper image's name, building the image if needed. Raises UsageError if that is impossible."""
    if engine.ask("images", "--quiet", f"{IMAGE_NAME}:latest"):
        return IMAGE_NAME
    nft = system_program("nft")
    is_compatible = sys.platform == "linux" and is_host_architecture(engine.architecture())
    if not is_compatible or (with_nft and not nft):
        either = "install nftables, or " if sys.platform == "linux" and not nft else ""
        raise UsageError(f"a helper container is needed: {either}build its image with `{BUILD_COMMAND}`")

    programs = {"python3": os.path.realpath(sys.executable)}
    if nft:
        programs["nft"] = nft
    modules = output_of((programs["python3"], *PYTHON_OPTIONS, "-c", _LIST_MODULES_SCRIPT)).decode().splitlines()
    versions = [(path, os.stat(path).st_mtime) for path in (*programs.values(), *modules)]
    name = f"{IMAGE_NAME}:{hashlib.sha256(repr(versions).encode()).hexdigest()[:12]}"
    if not engine.ask("images", "--quiet", name):
        import_programs(engine, name, programs, modules)
    return name


def import_programs(engine: Engine, name: str, programs: Mapping[str, str], files: Iterable[str] = ()) -> None:
    """Build an image from local programs (command name to path), their shared libraries, and extra `files`."""
    paths = {*programs.values(), *files}
    linked = subprocess.run(
        ["ldd", *programs.values(), *(path for path in paths if path.endswith(".so"))], capture_output=True, text=True
    )
    # ldd prints each library's path before its load address, as in `/lib/libc.so.6 (0x00007f...)`.
    libraries = {os.path.normpath(path) for path in re.findall(r"(/\S+) \(0x", linked.stdout)}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", dereference=True) as archive:
        for path in sorted(paths | libraries):
            archive.add(path)
        for program, path in programs.items():
            link = tarfile.TarInfo(f"programs/{program}")
            link.type = tarfile.SYMTYPE
            link.linkname = path
            archive.addfile(link)

    folders = ":".join(sorted({*map(os.path.dirname, libraries)}))
    engine.ask(
        "import", "--change", f"ENV PATH=/programs LD_LIBRARY_PATH={folders}", "-", name, stdin=packed.getvalue()
    )


def system_program(name: str) -> str:
    """The path of a program that may not be on an ordinary user's PATH; "" if it is not installed."""
    return shutil.which(name) or shutil.which(name, path="/usr/sbin:/sbin") or ""
