"""Histories in archives, zip or tar: their paths go on inside, as in `store.zip/etcd/latest/history.edn`."""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import IO, TYPE_CHECKING, Final

from splitbrain.errors import HistoryError

if TYPE_CHECKING:
    from tarfile import TarFile, TarInfo
    from zipfile import ZipFile

_ZIP: Final = (b"PK\x03\x04", b"PK\x05\x06")
_PACKED: Final = (b"\x1f\x8b", b"BZh", b"\xfd7zXZ\0")
_USTAR: Final = slice(257, 262)
"""Where a tar says that it is one."""

_SHEETS: Final = rb"xl/workbook\.(?:xml|bin)|mimetypeapplication/vnd\.oasis\.opendocument\.spread|Index/Document\.iwa"
_WORKBOOKS: Final = frozenset(("xl/workbook.xml", "xl/workbook.bin", "META-INF/manifest.xml", "Index/Document.iwa"))
"""How a workbook shows in the bytes of a zip archive, and in the names of its files."""

_RATIO, _ANY = 200, 64 << 20
"""A file may unpack to 200 times its size, or to 64 MiB. Real histories are packed to a tenth or a fiftieth."""


def require_ratio(size: int, packed: int) -> None:
    """Raises `HistoryError` if this many bytes are too many to come from so few packed ones."""
    if size > max(_ANY, _RATIO * packed):
        raise HistoryError(f"unpacks to more than {_RATIO} times its size: if it is a history, unpack it first")


def is_workbook(data: bytes) -> bool:
    """Whether the bytes are those of a spreadsheet of Excel, LibreOffice or Numbers. Most are zip archives."""
    is_zip = data.startswith(_ZIP) and re.search(_SHEETS, data) is not None
    return is_zip or data.startswith(b"\xd0\xcf\x11\xe0")


def members(path: str) -> Sequence[str] | None:
    """The paths of the files in the archive, sorted; None if the file is no archive, or a workbook.

    Raises `HistoryError` if it is damaged.
    """
    if not _is_archive(path):
        return None
    from zipfile import ZipFile

    with _opened(path) as archive:
        if isinstance(archive, ZipFile):
            names = [name for name in archive.namelist() if not name.endswith("/")]
        else:
            names = [member.name for member in _checked(archive, path) if member.isfile()]
    if not _WORKBOOKS.isdisjoint(names):
        return None
    return sorted(os.path.join(path, os.path.normpath(name)) for name in names)


def around(path: str | os.PathLike[str]) -> str:
    """The part of the path that exists on disk: the archive that the rest is in, if there is one."""
    archive = os.fspath(path)
    while archive and not os.path.exists(archive):
        archive = os.path.dirname(archive)
    return archive


@contextmanager
def opened(path: str | os.PathLike[str]) -> Iterator[IO[bytes] | None]:
    """The file of that path, which goes on inside an archive; None if there is no such file."""
    archive = around(path)
    if not os.path.isfile(archive) or not _is_archive(archive):
        yield None
        return
    from zipfile import ZipFile

    inside = os.path.relpath(os.fspath(path), archive)
    with _opened(archive) as found:
        file: IO[bytes] | None
        if isinstance(found, ZipFile):
            names = {os.path.normpath(name): name for name in found.namelist()}
            file = found.open(names[inside]) if inside in names else None
        else:
            member = next((each for each in _checked(found, archive) if os.path.normpath(each.name) == inside), None)
            file = None if member is None else found.extractfile(member)
        yield file


def _checked(archive: "TarFile", path: str) -> "Iterator[TarInfo]":
    """The members of a tar. One that unpacks to too much is refused, because to pass it over is to unpack it."""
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
            begin = file.read(_USTAR.stop)
    except OSError:
        return False
    if begin.startswith(_ZIP) or begin[_USTAR] == b"ustar":
        return True
    if not begin.startswith(_PACKED):
        return False
    from tarfile import is_tarfile

    try:
        return is_tarfile(path)
    except EOFError:  # it is cut off: then whoever reads it says so
        return False


@contextmanager
def _opened(path: str) -> "Iterator[ZipFile | TarFile]":
    """The archive. What goes wrong with it is a `HistoryError`."""
    import tarfile
    import zipfile

    try:
        with zipfile.ZipFile(path) if zipfile.is_zipfile(path) else tarfile.open(path) as archive:
            yield archive
    except HistoryError:
        raise
    except Exception as error:  # a compression has its own
        raise HistoryError(f"the archive cannot be read: {error}", path) from None
