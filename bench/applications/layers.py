"""Unpacks the layers of an image, without root, and never outside the image's folder.

The format is that of the OCI image specification, "Image Layer Filesystem Changeset".
"""

import os
import shutil
import tarfile
from pathlib import Path, PurePosixPath
from typing import IO, Final

from splitbrain.errors import UsageError

WHITEOUT: Final = ".wh."  # The entry `.wh.NAME` deletes NAME of an earlier layer.
OPAQUE: Final = ".wh..wh..opq"  # This entry deletes all earlier content of its folder.
MAX_SYMLINKS: Final = 40
"""Linux's limit on symbolic links in one path."""


def unpack(layer: IO[bytes], root: Path) -> None:
    """Apply a layer to the files in `root`. Owners, devices and setuid bits are left out."""
    with tarfile.open(fileobj=layer) as archive:
        members = [(_path_of(member.name), member) for member in archive]
        for path, _ in members:  # Whiteouts hide only what earlier layers have.
            if path.name.startswith(WHITEOUT):
                _white_out(root, path)
        for path, member in members:
            if path.name and not any(part.startswith(WHITEOUT) for part in path.parts):
                _extract(archive, member, root, resolve_in_root(root, path.parent) / path.name)


def resolve_in_root(root: Path, path: str | PurePosixPath) -> Path:
    """Resolve `path` as if chrooted to `root`. Symbolic links cannot escape it."""
    resolved = root
    parts = list(PurePosixPath(path).parts)
    links = 0
    while parts:
        part = parts.pop(0)
        if part.startswith("/"):
            resolved = root
        elif part == "..":
            resolved = resolved if resolved == root else resolved.parent
        elif os.path.islink(resolved / part):
            if (links := links + 1) > MAX_SYMLINKS:
                raise UsageError(f"symbolic link loop in {path}")
            parts[:0] = PurePosixPath(os.readlink(resolved / part)).parts
        else:
            resolved /= part
    return resolved


def _path_of(name: str) -> PurePosixPath:
    path = PurePosixPath(name.lstrip("/"))
    if ".." in path.parts or path.name.removeprefix(WHITEOUT) in (".", "..") or path.name == WHITEOUT:
        raise UsageError(f"a layer contains the file {name!r}, which is outside the image")
    return path


def _white_out(root: Path, path: PurePosixPath) -> None:
    folder = root / path.parent
    # If the path has a symbolic link, this layer replaces that link with the folder.
    if resolve_in_root(root, path.parent) == folder and folder.is_dir():
        targets = list(folder.iterdir()) if path.name == OPAQUE else [folder / path.name.removeprefix(WHITEOUT)]
        for hidden in targets:
            _remove(hidden)


def _extract(archive: tarfile.TarFile, member: tarfile.TarInfo, root: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    if not (member.isdir() and _is_folder(target)):
        _remove(target)
    if member.isdir():
        target.mkdir(exist_ok=True)
        target.chmod(member.mode & 0o1777 | 0o700)  # We are not root, and must still be able to add files.
    elif member.issym():
        target.symlink_to(member.linkname)
    elif member.islnk():
        other = _path_of(member.linkname)
        os.link(resolve_in_root(root, other.parent) / other.name, target, follow_symlinks=False)
    elif content := member.isfile() and archive.extractfile(member):
        with target.open("xb") as file:
            shutil.copyfileobj(content, file)
        target.chmod(member.mode & 0o777 | 0o400)
        os.utime(target, (member.mtime, member.mtime))


def _is_folder(path: Path) -> bool:
    return not path.is_symlink() and path.is_dir()


def _remove(path: Path) -> None:
    if _is_folder(path):
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
