"""Reads histories from zip and tar archives, with paths such as `store.zip/etcd/latest/history.edn`."""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import IO, Final
lazy import tarfile
lazy import zipfile
lazy from tarfile import TarFile, TarInfo, is_tarfile
lazy from zipfile import ZipFile

from splitbrain.errors import HistoryError

_ZIP_MAGIC: Final = (b"PK\x03\x04", b"PK\x05\x06")
_DECOMPRESSORS: Final = {
    b"\x1f\x8b": "gzip",
    b"BZh": "bz2",
    b"\xfd7zXZ\0": "lzma",
    b"\x28\xb5\x2f\xfd": "compression.zstd",
}
_USTAR: Final = slice(257, 262)
"""The position of the magic bytes in a tar header."""
HEADER_BYTES: Final = _USTAR.stop
"""The number of leading bytes that identify an archive or a compressed file."""

_SHEETS: Final = rb"xl/workbook\.(?:xml|bin)|mimetypeapplication/vnd\.oasis\.opendocument\.spread|Index/Document\.iwa"
_WORKBOOKS: Final = frozenset(("xl/workbook.xml", "xl/workbook.bin", "META-INF/manifest.xml", "Index/Document.iwa"))
"""Signatures of a spreadsheet workbook, in the bytes of a zip archive and in its member names."""

_MAX_RATIO: Final = 200
_ALWAYS_ALLOWED_BYTES: Final = 64 << 20
"""A file may expand to 200 times its size, or to 64 MiB. Real histories have compression ratios of 10 to 50."""


def decompressor(header: bytes) -> str | None:
    """Name the standard module that opens a file with these first bytes, if the file is compressed."""
    return next((module for magic, module in _DECOMPRESSORS.items() if header.startswith(magic)), None)


def require_ratio(size: int, packed: int) -> None:
    """Raise `HistoryError` if expanding `packed` bytes to `size` bytes exceeds the decompression limit."""
    if size > max(_ALWAYS_ALLOWED_BYTES, _MAX_RATIO * packed):
        raise HistoryError(f"unpacks to more than {_MAX_RATIO} times its size: if it is a history, unpack it first")


def is_workbook(data: bytes) -> bool:
    """Return whether the data is an Excel, LibreOffice or Numbers workbook. Most are zip archives."""
    is_zip = data.startswith(_ZIP_MAGIC) and re.search(_SHEETS, data) is not None
    return is_zip or data.startswith(b"\xd0\xcf\x11\xe0")  # the container format of .xls files


def members(path: str) -> Sequence[str] | None:
    """Return the sorted paths of the archive's files, or None if `path` is not an archive or is a workbook.

    Raises `HistoryError` if the archive is damaged.
    """
    if not _is_archive(path):
        return None
    with _open_archive(path) as archive:
        if isinstance(archive, ZipFile):
            names = [name for name in archive.namelist() if not name.endswith("/")]
        else:
            names = [member.name for member in _size_checked_members(archive, path) if member.isfile()]
    if not _WORKBOOKS.isdisjoint(names):
        return None
    return sorted(os.path.join(path, os.path.normpath(name)) for name in names)


def existing_prefix(path: str | os.PathLike[str]) -> str:
    """Return the longest prefix of the path that exists on disk. For an archive member, this is the archive."""
    archive = os.fspath(path)
    while archive and not os.path.exists(archive):
        archive = os.path.dirname(archive)
    return archive


@contextmanager
def open_member(path: str | os.PathLike[str]) -> Iterator[IO[bytes] | None]:
    """Open a file inside an archive. Yield None if it does not exist."""
    archive_path = existing_prefix(path)
    if not os.path.isfile(archive_path) or not _is_archive(archive_path):
        yield None
        return
    member_name = os.path.relpath(os.fspath(path), archive_path)
    with _open_archive(archive_path) as container:
        file: IO[bytes] | None
        if isinstance(container, ZipFile):
            names = {os.path.normpath(name): name for name in container.namelist()}
            file = container.open(names[member_name]) if member_name in names else None
        else:
            entries = _size_checked_members(container, archive_path)
            member = next((entry for entry in entries if os.path.normpath(entry.name) == member_name), None)
            file = None if member is None else container.extractfile(member)
        yield file


def _size_checked_members(archive: TarFile, path: str) -> Iterator[TarInfo]:
    """Yield the members of a tar file. An oversized member is an error, because even skipping it decompresses it."""
    for member in archive:
        try:
            require_ratio(member.size, os.path.getsize(path))
        except HistoryError as error:
            raise HistoryError(error.reason, os.path.join(path, member.name)) from None
        yield member


def _is_archive(path: str) -> bool:
    if not os.path.isfile(path):
        return False
    try:
        with open(path, "rb") as file:
            header = file.read(HEADER_BYTES)
    except OSError:
        return False
    if header.startswith(_ZIP_MAGIC) or header[_USTAR] == b"ustar":
        return True
    if not decompressor(header):
        return False
    try:
        return is_tarfile(path)
    except EOFError:  # The file is truncated, which the reader will report.
        return False


@contextmanager
def _open_archive(path: str) -> Iterator[ZipFile | TarFile]:
    """Open the archive, and convert all errors to `HistoryError`."""
    try:
        with zipfile.ZipFile(path) if zipfile.is_zipfile(path) else tarfile.open(path) as archive:
            yield archive
    except HistoryError:
        raise
    except Exception as error:  # Each decompressor has its own exception types.
        raise HistoryError(f"the archive cannot be read: {error}", path) from None
