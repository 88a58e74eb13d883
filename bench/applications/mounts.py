"""Computes the mounts that make up a container's file system. Writes never modify an image or the user's folders.

For example, a service with `volumes: [data:/data, ./src:/app]` gets these, besides /dev, /proc and /sys:

    Mount("copy", "<unpacked image>", "/")                   changes stay in memory
    Mount("disk", "", "/data", "data")                       on the simulated disk, so power failures affect it
    Mount("copy", "/project/src", "/app", "/project/src")    the last field is the volume's name or host path

If the image is unavailable, `image.root` is empty. The container then sees the host's folders instead, and
`image.copies` adds project files, as {container path: host path}.
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import Final, Literal, NamedTuple
from urllib.parse import quote

from .image import Image
from .layers import resolve_in_root
from .service import Service, Volume

MAX_DISK_FILES: Final = 200
"""A volume that begins with more files than this is not copied to the simulated disk."""
DEVICES: Final = ("null", "zero", "full", "random", "urandom", "tty")
STREAMS: Final = {"fd": "", "stdin": "/0", "stdout": "/1", "stderr": "/2"}
KERNEL_FOLDERS: Final = ("/dev", "/proc", "/sys")
OVERLAY_FILE_SYSTEMS: Final = ("ext4", "xfs", "btrfs", "f2fs", "tmpfs", "overlay")
"""The file systems on which an overlay is known to work."""
PRIVATE: Final = ""
"""The name of a mount that is private to each replica."""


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
    name: str = PRIVATE


def mounts_of(service: Service, image: Image, working_dir: str, shared: Iterable[Mount]) -> list[Mount]:
    """Return the mounts of a service's containers, parents before nested mounts."""
    # Collect the volumes by target: the image's, an empty working directory, and the service's.
    volumes = {target: Volume("volume", PRIVATE, target) for target in image.volumes}
    working_dir_is_in_volume = any(
        _is_below(working_dir, folder) for folder in (*volumes, *(volume.target for volume in service.volumes))
    )
    if image.root and not working_dir_is_in_volume and not _has_files(_content(image, working_dir)):
        volumes[working_dir] = Volume("volume", PRIVATE, working_dir)  # A server may keep its data there.
    volumes |= {volume.target: volume for volume in service.volumes}

    # Choose one mount per target. Volumes override `shared` mounts of other containers, which override project files.
    mounts = {
        target: Mount("copy" if os.path.isdir(source) else "file", source, target)
        for target, source in image.copies.items()
    }
    mounts |= {mount.target: mount for mount in shared}
    mounts |= {target: _mount_of(volume, image) for target, volume in volumes.items()}
    mounts.setdefault("/dev/shm", Mount("memory", "", "/dev/shm"))

    requested = [*mounts.values(), Mount("folder", "", working_dir)]
    root_mounts = [Mount("copy", image.root, "/")] if image.root else list(_host_mounts(requested))
    return sorted([*root_mounts, *_kernel_mounts(), *requested], key=lambda each: len(PurePosixPath(each.target).parts))


def disks_of(servers: Mapping[str, Iterable[Mount]]) -> dict[str, str]:
    """Map each named volume to the server that stores it. Volumes shared by several servers are omitted."""
    users: dict[str, list[str]] = {}
    for server, mounts in servers.items():
        for name in {mount.name for mount in mounts if mount.kind == "disk"}:
            users.setdefault(name, []).append(server)
    return {name: server_names[0] for name, server_names in users.items() if len(server_names) == 1}


def bound_below(folder: str, mounts: Iterable[Mount]) -> list[Mount]:
    """Return the bind mounts from under `folder`, remounted at their host paths so that tests see services' writes."""
    return [mount._replace(target=mount.name) for mount in mounts if _is_below(mount.name, folder)]


def file_name(text: str) -> str:
    """Encode a path or volume name as a file name."""
    return quote(text.strip("/").replace("/", "+"), safe="+")[-200:]


def _mount_of(volume: Volume, image: Image) -> Mount:
    source, target = volume.source, volume.target
    if volume.kind == "tmpfs":
        return Mount("memory", "", target)
    if volume.kind == "text":
        return Mount("text", source, target)
    if volume.kind == "bind" and os.path.isfile(source):
        return Mount("file", source, target, source)
    initial_files = source if volume.kind == "bind" else _content(image, target)
    if not _has_files(initial_files):
        return Mount("disk", "", target, source)
    # Only data with at most MAX_DISK_FILES files goes to the simulated disk. A bind mount with files, such as source
    # code, counts as data only if the image declares a volume there.
    is_data = volume.kind == "volume" or target in image.volumes
    belongs_on_disk = is_data and not any(islice(Path(initial_files).rglob("*"), MAX_DISK_FILES, None))
    return Mount("disk" if belongs_on_disk else "copy", initial_files, target, source)


def _content(image: Image, target: str) -> str:
    """Return the host path of the image's files at `target`, or ""."""
    if image.root:
        return str(resolve_in_root(Path(image.root), target))
    innermost_copy = max((folder for folder in image.copies if _is_below(target, folder)), key=len, default="")
    return innermost_copy and os.path.join(image.copies[innermost_copy], os.path.relpath(target, innermost_copy))


def _has_files(folder: str) -> bool:
    return os.path.isdir(folder) and bool(os.listdir(folder))


def _is_below(path: str, folder: str) -> bool:
    return PurePosixPath(path).is_relative_to(folder)


def _kernel_mounts() -> Iterator[Mount]:
    # /sys/nodes is the simulator's workspace.
    yield from (Mount("bind", path, path) for path in ("/proc", "/sys", "/sys/nodes"))
    yield Mount("empty", "", "/dev")
    yield from (Mount("bind", f"/dev/{name}", f"/dev/{name}") for name in DEVICES if os.path.exists(f"/dev/{name}"))
    yield from (Mount("link", f"/proc/self/fd{end}", f"/dev/{name}") for name, end in STREAMS.items())


def _host_mounts(requested: Sequence[Mount]) -> Iterator[Mount]:
    """Mount the host's folders, as copies or else read-only, leaving room for the requested mounts.

    If the host lacks a mount point such as /srv/app, the entries of /srv are mounted one by one instead of /srv itself.
    """
    temporary = [
        folder for folder in ("/tmp", "/var/tmp") if os.path.realpath(folder) == folder and os.path.isdir(folder)
    ]
    special_folders = [*KERNEL_FOLDERS, "/run", *temporary]  # These get their own mounts.
    mount_targets = [*special_folders, *(mount.target for mount in requested if mount.kind != "folder")]
    missing_points = [os.path.realpath(mount.target) for mount in requested if not _has_mount_point(mount)]
    # A mount point inside another mount is created there, so the host need not have it.
    missing_points = [
        path for path in missing_points if not any(path.startswith(f"{target}/") for target in mount_targets)
    ]
    fs_types = _file_systems()

    def entries(folder: Path) -> Iterator[Mount]:
        """Mount each entry of a host folder, but descend into those that lack a mount point."""
        if not os.access(folder, os.R_OK | os.X_OK):
            return
        for entry in sorted(folder.iterdir()):
            path = str(entry)
            if path in (*special_folders, *missing_points):
                continue
            if entry.is_symlink():
                yield Mount("link", os.readlink(entry), path)
            elif entry.is_dir() and any(_is_below(needed, path) for needed in missing_points):
                yield from entries(entry)
            elif entry.is_dir():
                yield _protected_mount(path, fs_types)
            elif entry.is_file() and folder != Path("/"):
                yield Mount("readonly", path, path)

    yield from (Mount("empty", "", "/"), Mount("folder", "", "/run"), *entries(Path("/")))
    for folder in temporary:
        yield from _temporary_mounts(folder, fs_types)


def _temporary_mounts(folder: str, fs_types: Mapping[str, str]) -> Iterator[Mount]:
    """Mount a writable folder such as /tmp. If it cannot be copied, it keeps only the subfolders that $PATH needs."""
    if _can_be_copied(folder, fs_types):
        yield Mount("copy", folder, folder)
        return
    yield Mount("empty", "", folder)
    path_entries = (
        PurePosixPath(path).relative_to(folder).parts for path in os.get_exec_path() if _is_below(path, folder)
    )
    for path in filter(os.path.isdir, sorted({os.path.join(folder, parts[0]) for parts in path_entries if parts})):
        yield _protected_mount(path, fs_types)


def _protected_mount(folder: str, fs_types: Mapping[str, str]) -> Mount:
    """Mount a host folder so that writes cannot modify it."""
    return Mount("copy" if _can_be_copied(folder, fs_types) else "readonly", folder, folder)


def _file_systems() -> dict[str, str]:
    """Map each mount point to its file system type."""
    rows = (line.split() for line in Path("/proc/self/mounts").read_text(errors="replace").splitlines())
    # The kernel escapes spaces in octal.
    return {mount_point.replace(r"\040", " "): kind for _, mount_point, kind, *_ in rows}


def _can_be_copied(folder: str, fs_types: Mapping[str, str]) -> bool:
    """Return whether a `copy` mount works here. It is an unprivileged overlay, which cannot contain mount points."""
    if any(mounted.startswith(f"{folder}/") for mounted in fs_types) or not os.access(folder, os.R_OK | os.X_OK):
        return False
    nearest = max((point for point in fs_types if _is_below(folder, point)), key=len, default="")
    return fs_types.get(nearest) in OVERLAY_FILE_SYSTEMS


def _has_mount_point(mount: Mount) -> bool:
    """Return whether the host has a file or folder that can serve as the mount point."""
    return (os.path.isfile if mount.kind in ("file", "text") else os.path.isdir)(mount.target)
