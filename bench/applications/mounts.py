"""Decides which files a container has. No write of a container reaches an image, or a folder of the user."""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import Final, Literal, NamedTuple
from urllib.parse import quote

from .image import Image
from .layers import inside
from .service import Service, Volume

FEW: Final = 200
"""A volume that begins with more files than this is not copied to the simulated disk."""
DEVICES: Final = ("null", "zero", "full", "random", "urandom", "tty")
STREAMS: Final = {"fd": "", "stdin": "/0", "stdout": "/1", "stderr": "/2"}
OF_THE_RUN: Final = ("/dev", "/proc", "/sys")
LOCAL: Final = ("ext4", "xfs", "btrfs", "f2fs", "tmpfs", "overlay")
"""The file systems on which an overlay is known to work."""
OWN: Final = ""
"""In place of a name: each replica of the service has one for itself."""


class Mount(NamedTuple):
    """Files at `target` in a container. Mounts with the same `name` show the same files.

    - bind: the files at `source`
    - readonly: the files at `source` and the mounts below it, which cannot be changed
    - copy: the files at `source`, with changes that stay in memory
    - disk: a folder on the simulated disk, which begins with the files at `source`, if there is one
    - empty, memory: a new folder, which for `memory` each start empties
    - folder: no mount, but a folder that must exist
    - file, text: a copy of the file at `source`, or a file with this text
    - link: a symbolic link to `source`, in an empty folder
    """

    kind: Literal["bind", "readonly", "copy", "disk", "empty", "memory", "folder", "file", "text", "link"]
    source: str
    target: str
    name: str = OWN


def mounts_of(service: Service, image: Image, working_dir: str, shared: Iterable[Mount]) -> list[Mount]:
    """The mounts of a service's containers. Each comes after those that it covers."""
    volumes = {target: Volume("volume", OWN, target) for target in image.volumes}
    is_mounted = any(_is_below(working_dir, each) for each in (*volumes, *(each.target for each in service.volumes)))
    if image.root and not is_mounted and not _has_files(_content(image, working_dir)):
        volumes[working_dir] = Volume("volume", OWN, working_dir)  # A server keeps its data there.
    volumes |= {each.target: each for each in service.volumes}
    mounts = {
        target: Mount("copy" if os.path.isdir(source) else "file", source, target)
        for target, source in image.copies.items()
    }
    mounts |= {each.target: each for each in shared}
    mounts |= {target: _mount_of(volume, image) for target, volume in volumes.items()}
    mounts.setdefault("/dev/shm", Mount("memory", "", "/dev/shm"))
    wanted = [*mounts.values(), Mount("folder", "", working_dir)]
    base = [Mount("copy", image.root, "/")] if image.root else list(_this_machine(wanted))
    return sorted([*base, *_of_the_run(), *wanted], key=lambda each: len(PurePosixPath(each.target).parts))


def disks_of(servers: Mapping[str, Iterable[Mount]]) -> dict[str, str]:
    """The server on whose disk each named volume lies. A volume that several servers share is on none of them."""
    users: dict[str, list[str]] = {}
    for server, mounts in servers.items():
        for name in {each.name for each in mounts if each.kind == "disk"}:
            users.setdefault(name, []).append(server)
    return {name: only[0] for name, only in users.items() if len(only) == 1}


def bound_below(folder: str, mounts: Iterable[Mount]) -> list[Mount]:
    """The mounts of bound paths in this folder, each at that path. Tests so see the files that services write there."""
    return [each._replace(target=each.name) for each in mounts if _is_below(each.name, folder)]


def file_name(text: str) -> str:
    """A name for a file that stands for this path or name."""
    return quote(text.strip("/").replace("/", "+"), safe="+")[-200:]


def _mount_of(volume: Volume, image: Image) -> Mount:
    source, target = volume.source, volume.target
    if volume.kind == "tmpfs":
        return Mount("memory", "", target)
    if volume.kind == "text":
        return Mount("text", source, target)
    if volume.kind == "bind" and os.path.isfile(source):
        return Mount("file", source, target, source)
    content = source if volume.kind == "bind" else _content(image, target)
    if not _has_files(content):
        return Mount("disk", "", target, source)
    is_data = volume.kind == "volume" or target in image.volumes
    is_small = is_data and not any(islice(Path(content).rglob("*"), FEW, None))
    return Mount("disk" if is_small else "copy", content, target, source)


def _content(image: Image, target: str) -> str:
    """The place of the image's own files at this path; "" if it has none."""
    if image.root:
        return str(inside(Path(image.root), target))
    home = max((each for each in image.copies if _is_below(target, each)), key=len, default="")
    return home and os.path.join(image.copies[home], os.path.relpath(target, home))


def _has_files(folder: str) -> bool:
    return os.path.isdir(folder) and bool(os.listdir(folder))


def _is_below(path: str, folder: str) -> bool:
    return PurePosixPath(path).is_relative_to(folder)


def _of_the_run() -> Iterator[Mount]:
    yield from (Mount("bind", each, each) for each in ("/proc", "/sys", "/sys/nodes"))
    yield Mount("empty", "", "/dev")
    yield from (Mount("bind", f"/dev/{name}", f"/dev/{name}") for name in DEVICES if os.path.exists(f"/dev/{name}"))
    yield from (Mount("link", f"/proc/self/fd{end}", f"/dev/{name}") for name, end in STREAMS.items())


def _this_machine(wanted: Sequence[Mount]) -> Iterator[Mount]:
    """The folders of this machine, with room for further mounts. They are copies if possible, or else read-only."""
    temporary = [each for each in ("/tmp", "/var/tmp") if os.path.realpath(each) == each and os.path.isdir(each)]
    covered = [*OF_THE_RUN, "/run", *temporary]
    covers = [*covered, *(each.target for each in wanted if each.kind != "folder")]
    missing = [os.path.realpath(each.target) for each in wanted if not _fits(each)]
    missing = [path for path in missing if not any(path.startswith(f"{each}/") for each in covers)]
    systems = _file_systems()

    def entries(folder: Path) -> Iterator[Mount]:
        for entry in sorted(folder.iterdir()) if os.access(folder, os.R_OK | os.X_OK) else ():
            path = str(entry)
            if path in (*covered, *missing):
                continue
            if entry.is_symlink():
                yield Mount("link", os.readlink(entry), path)
            elif entry.is_dir() and any(_is_below(each, path) for each in missing):
                yield from entries(entry)
            elif entry.is_dir():
                yield _protected(path, systems)
            elif entry.is_file() and folder != Path("/"):
                yield Mount("readonly", path, path)

    yield from (Mount("empty", "", "/"), Mount("folder", "", "/run"), *entries(Path("/")))
    for folder in temporary:
        yield from _temporary(folder, systems)


def _temporary(folder: str, systems: Mapping[str, str]) -> Iterator[Mount]:
    """A folder such as /tmp must be writable. If it cannot be copied, it keeps only the folders that hold programs."""
    if _can_be_copied(folder, systems):
        yield Mount("copy", folder, folder)
        return
    yield Mount("empty", "", folder)
    inner = (PurePosixPath(each).relative_to(folder).parts for each in os.get_exec_path() if _is_below(each, folder))
    for path in filter(os.path.isdir, sorted({os.path.join(folder, parts[0]) for parts in inner if parts})):
        yield _protected(path, systems)


def _protected(folder: str, systems: Mapping[str, str]) -> Mount:
    """The mount of a folder of this machine through which no write reaches that folder."""
    return Mount("copy" if _can_be_copied(folder, systems) else "readonly", folder, folder)


def _file_systems() -> dict[str, str]:
    """The type of each mounted file system, by its place."""
    rows = (line.split() for line in Path("/proc/self/mounts").read_text(errors="replace").splitlines())
    return {place.replace(r"\040", " "): kind for _, place, kind, *_ in rows}


def _can_be_copied(folder: str, systems: Mapping[str, str]) -> bool:
    """Without root, no overlay can lie on a folder that has mounts below it."""
    if any(place.startswith(f"{folder}/") for place in systems) or not os.access(folder, os.R_OK | os.X_OK):
        return False
    return systems.get(max((each for each in systems if _is_below(folder, each)), key=len, default="")) in LOCAL


def _fits(mount: Mount) -> bool:
    """Whether this machine has a file or a folder on which the mount can lie."""
    return (os.path.isfile if mount.kind in ("file", "text") else os.path.isdir)(mount.target)
