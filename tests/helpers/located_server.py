"""A store that never replicates: located_server.py ADDRESS FOLDER FORMAT SYNCS EXTRAS_FOLDER

It keeps its data in FOLDER, in one of the `FORMATS`. SYNCS says whether it syncs that data. EXTRAS_FOLDER has a log,
and a pid file and a cache that each start reads. A request is `KEY VALUE` or `KEY`.
"""

import mmap
import os
import socket
import sys
from contextlib import suppress
from functools import cache

SIZE = 1 << 14

address, folder, format_name, syncs, extras = map(os.path.expanduser, sys.argv[1:])
path = f"{folder}/located.data"


def opened(name, flags=0):
    return open(os.open(name, os.O_RDWR | os.O_CREAT | flags), "r+b", buffering=0)


def sync(file):
    if syncs == "yes":
        os.fsync(file)


def sync_folder():
    descriptor = os.open(folder, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def read(name=path):
    with opened(name) as file:
        return file.read()


def pread():
    with opened(path, os.O_APPEND) as file:
        return os.pread(file.fileno(), SIZE, 0)


def read_private_mapping():
    with opened(path) as file:
        return mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE)[:] if os.path.getsize(path) else b""


def shared_mapping():
    with opened(path) as file:
        if not os.path.getsize(path):
            file.truncate(SIZE)
        return mmap.mmap(file.fileno(), SIZE)


def append(record, name=path):
    with opened(name, os.O_APPEND) as file:
        file.write(record)
        sync(file)


def append_to_mapping(record):
    with shared_mapping() as memory:
        memory.seek(len(memory[:].rstrip(b"\0")))
        memory.write(record)
        if syncs == "yes":
            memory.flush()


@cache
def large_mapping():
    """It has more data than the simulated disk keeps a copy of."""
    with opened(path) as file:
        if not os.path.getsize(path):
            os.pwrite(file.fileno(), b"x" * (65 << 20), SIZE)
        return mmap.mmap(file.fileno(), 0)


def append_to_large_mapping(record):
    memory = large_mapping()
    memory.seek(memory.find(b"\0"))
    memory.write(record)
    if syncs == "yes":
        memory.flush()


def append_after_mknod(record):
    append(record)
    with suppress(FileNotFoundError):
        os.unlink("marker")
    os.mknod("marker")


def append_and_punch_hole(record):
    import ctypes

    append(record)
    sync_folder()
    keep_size, punch_hole = 1, 2
    with opened(path) as file:
        ctypes.CDLL(None).fallocate(file.fileno(), keep_size | punch_hole, ctypes.c_long(SIZE), ctypes.c_long(SIZE))


def replace(record, temporary=f"{path}.new"):
    with opened(temporary, os.O_TRUNC) as file:
        file.write(read() + record)
        sync(file)
    os.rename(temporary, path)
    sync_folder()


def replace_unnamed(record):
    with open(os.open(folder, os.O_TMPFILE | os.O_WRONLY), "wb", buffering=0) as file:
        file.write(read() + record)
        sync(file)
        with suppress(FileNotFoundError):
            os.unlink(f"{path}.new")
        os.link(f"/proc/self/fd/{file.fileno()}", f"{path}.new", src_dir_fd=file.fileno())
    os.rename(f"{path}.new", path)
    sync_folder()


def from_tmp(fallback):
    def save(record):
        try:
            replace(record, "/tmp/located.new")
        except OSError as error:
            fallback(record, error)

    return save


def copy(record, error):
    with opened("/tmp/located.new") as source, opened(path, os.O_TRUNC) as target:
        os.sendfile(target.fileno(), source.fileno(), 0, SIZE)


def replace_after_probe(record):
    """Like Go's renameio, try whether /tmp will do for the temporary file."""
    number = len(read())
    source, target = "/tmp/located.probe", f"{path}.{number}"
    opened(source).close()
    opened(target).close()
    try:
        os.rename(source, target)
        temporary = source
    except OSError:
        temporary = f"{path}.{number + 1}"
    os.unlink(target)
    replace(record, temporary)


def remove_and_copy(record, error):
    """As `mv` does."""
    os.unlink(path)
    copy(record, error)


def remove_and_give_up(record, error):
    os.unlink(path)
    opened("status.new").close()
    os.rename("status.new", "status")
    sys.exit(str(error))


def append_and_publish_status(record):
    """Nobody reads the status."""
    append(record)
    opened("/tmp/status").close()
    try:
        os.rename("/tmp/status", "status")
    except OSError:
        with open("status", "w") as file:
            file.write("up")
    sync_folder()


FORMATS = {
    "status": (read, append_and_publish_status),
    "log": (read, append),
    "pread": (pread, append),
    "private-mapping": (read_private_mapping, append),
    "mapping": (lambda: shared_mapping()[:], append_to_mapping),
    "large-mapping": (lambda: large_mapping()[:SIZE], append_to_large_mapping),
    "mknod": (read, append_after_mknod),
    "hole": (read, append_and_punch_hole),
    "snapshot": (read, replace),
    "unnamed": (read, replace_unnamed),
    "two-copies": (lambda: read("copy") + read(), lambda record: (append(record), append(record, "copy"))),
    "rename-from-parent": (read, lambda record: replace(record, "../located.new")),
    "rename-or-exit": (read, from_tmp(lambda record, error: sys.exit(str(error)))),
    "rename-or-copy": (read, from_tmp(copy)),
    "rename-or-replace": (read, from_tmp(lambda record, error: replace(record))),
    "rename-or-move": (read, from_tmp(remove_and_copy)),
    "rename-or-give-up": (read, from_tmp(remove_and_give_up)),
    "probe": (read, replace_after_probe),
}


def respond(key, value=None):
    load, save = FORMATS[format_name]
    if value is not None:
        save(f"\n{key} {value} .".encode())  # A torn record lacks its period.
        return "OK"
    records = (line.strip("\0").split() for line in load().decode().splitlines())
    return {words[0]: words[1] for words in records if words[2:] == ["."]}.get(key, "NONE")


for name in ("pid", "cache"):
    with opened(f"{extras}/located.{name}") as extra:
        if not extra.read() or name == "pid":
            os.pwrite(extra.fileno(), b"%9d" % os.getpid(), 0)
log = opened(f"{extras}/located.log", os.O_APPEND)
listener = socket.create_server((address, 7000))
while True:
    with listener.accept()[0] as link, suppress(ConnectionError):
        if request := link.recv(100):
            log.write(request)
            link.sendall(f"{respond(*request.decode().split())}\n".encode())
