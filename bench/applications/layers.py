"""Unpacks the layers of an image, without root, and never outside the image's folder.

The format is that of the OCI image specification, "Image Layer Filesystem Changeset".
"""

import os
import shutil
import sys
import tarfile
from pathlib import Path, PurePosixPath
from tempfile import TemporaryFile
from typing import IO, Final

from splitbrain.errors import UsageError

WHITEOUT: Final = ".wh."
OPAQUE: Final = ".wh..wh..opq"
ZSTD: Final = b"\x28\xb5\x2f\xfd"
MOST_LINKS: Final = 40
"""Linux follows as many symbolic links in one path."""


def unpack(layer: IO[bytes], root: Path) -> None:
    """Apply a layer to the files in `root`. Owners, devices and setuid bits are left out."""
    is_zstd = layer.read(len(ZSTD)) == ZSTD
    layer.seek(0)
    if is_zstd:
        _unpack_zstd(layer, root)
        return
    with tarfile.open(fileobj=layer) as archive:
        members = [(_path_of(member.name), member) for member in archive]
        for path, _ in members:  # Whiteouts hide only what earlier layers have.
            if path.name.startswith(WHITEOUT):
                _white_out(root, path)
        for path, member in members:
            if path.name and not any(part.startswith(WHITEOUT) for part in path.parts):
                _add(archive, member, root, inside(root, path.parent) / path.name)


def inside(root: Path, path: str | PurePosixPath) -> Path:
    """The real place of a path, for a program whose root folder is `root`. No link leads out of it."""
    place, parts, links = root, list(PurePosixPath(path).parts), 0
    while parts:
        part = parts.pop(0)
        if part.startswith("/"):
            place = root
        elif part == "..":
            place = place if place == root else place.parent
        elif os.path.islink(place / part):
            if (links := links + 1) > MOST_LINKS:
                raise UsageError(f"symbolic link loop in {path}")
            parts[:0] = PurePosixPath(os.readlink(place / part)).parts
        else:
            place /= part
    return place


def _unpack_zstd(layer: IO[bytes], root: Path) -> None:
    if sys.version_info >= (3, 14):
        from compression import zstd
    else:
        from backports import zstd

    with TemporaryFile(dir=root.parent) as plain, zstd.open(layer) as packed:
        try:
            shutil.copyfileobj(packed, plain)
        except zstd.ZstdError as error:
            raise UsageError(str(error)) from None
        plain.seek(0)
        unpack(plain, root)


def _path_of(name: str) -> PurePosixPath:
    path = PurePosixPath(name.lstrip("/"))
    if ".." in path.parts or path.name.removeprefix(WHITEOUT) in (".", "..") or path.name == WHITEOUT:
        raise UsageError(f"a layer contains the file {name!r}, which is outside the image")
    return path


def _white_out(root: Path, path: PurePosixPath) -> None:
    folder = root / path.parent
    if inside(root, path.parent) == folder and folder.is_dir():  # else this layer replaces a link by the folder
        for hidden in list(folder.iterdir()) if path.name == OPAQUE else [folder / path.name.removeprefix(WHITEOUT)]:
            _remove(hidden)


def _add(archive: tarfile.TarFile, member: tarfile.TarInfo, root: Path, place: Path) -> None:
    place.parent.mkdir(parents=True, exist_ok=True)
    if not (member.isdir() and _is_folder(place)):
        _remove(place)
    if member.isdir():
        place.mkdir(exist_ok=True)
        place.chmod(member.mode & 0o1777 | 0o700)
    elif member.issym():
        place.symlink_to(member.linkname)
    elif member.islnk():
        other = _path_of(member.linkname)
        os.link(inside(root, other.parent) / other.name, place, follow_symlinks=False)
    elif content := member.isfile() and archive.extractfile(member):
        with place.open("xb") as file:
            shutil.copyfileobj(content, file)
        place.chmod(member.mode & 0o777 | 0o400)
        os.utime(place, (member.mtime, member.mtime))


def _is_folder(place: Path) -> bool:
    return not place.is_symlink() and place.is_dir()


def _remove(place: Path) -> None:
    if _is_folder(place):
        shutil.rmtree(place)
    else:
        place.unlink(missing_ok=True)
