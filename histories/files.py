"""Text that people bring: from a file, a pipe or standard input, compressed or not, in any Unicode encoding."""

import os
import re
import stat
import sys
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE, BOM_UTF32_BE, BOM_UTF32_LE, getincrementaldecoder
from collections.abc import Callable, Sequence
from contextlib import suppress
from importlib import import_module
from io import BufferedReader, BytesIO, FileIO
from typing import IO, Any, Final

from splitbrain.errors import HistoryError

from . import archives, etcd_report

STDIN: Final = "-"
"""The path that stands for standard input."""

LARGEST: Final = 8 << 30
"""How many bytes a file may have, when it is unpacked."""

_CHUNK: Final = 1 << 22


def read(path: str | os.PathLike[str], size: int = -1) -> bytes:
    """The text in the file as UTF-8, without a byte-order mark: all of it, or that of the first `size` bytes or so.

    What is compressed (gzip, bz2, xz, zstd) is unpacked, and the folder of a test of etcd is read as one file. Raises
    `HistoryError` with the path for what cannot be read.
    """
    try:
        if os.fspath(path) == STDIN:
            return _text(_unpacked(sys.stdin.buffer, size))
        with open(path, "rb") as file:
            if stat.S_ISCHR(os.fstat(file.fileno()).st_mode) and not _is_standard_input(file):
                raise HistoryError("a device, not a file")
            return _text(_unpacked(file, size))
    except HistoryError as error:
        raise HistoryError(error.reason, str(path)) from None
    except NotADirectoryError:
        with archives.opened(path) as inside:
            if inside is not None:
                return _member(inside, os.fspath(path), size)
        members = archives.members(archives.around(path)) or ()
        return _joined(etcd_report.clients(os.fspath(path), members), size, HistoryError("no such file", str(path)))
    except FileNotFoundError:
        raise HistoryError("no such file", str(path)) from None
    except IsADirectoryError:
        why = HistoryError("a directory, not a file: specify a file inside it", str(path))
        return _joined(etcd_report.in_folder(os.fspath(path)), size, why)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else None
        raise HistoryError(f"cannot be read: {reason or error}", str(path)) from None
    except MemoryError:
        raise HistoryError("too large to fit in memory", str(path)) from None


def _member(file: IO[bytes], path: str, size: int) -> bytes:
    """The text of a file in an archive."""
    try:
        return _text(_unpacked(file, size, os.path.getsize(archives.around(path))))
    except HistoryError as error:
        raise HistoryError(error.reason, path) from None


def _joined(files: Sequence[str], size: int, why: HistoryError) -> bytes:
    """The texts of the files, one after the other. Raises the error if there is none."""
    if not files:
        raise why from None
    return b"\n".join(read(file, size) for file in files)


def watches(report: str) -> Sequence[str]:
    """The files of watches with responses in a report of etcd, which is a folder or in an archive."""
    if os.path.isdir(report):
        found = etcd_report.in_folder(report, etcd_report.WATCHES)
    else:
        found = etcd_report.clients(report, archives.members(archives.around(report)) or (), etcd_report.WATCHES)
    return [os.path.relpath(each, report) for each in found if read(each, _CHUNK).strip(b"{}[] \r\n")]


def _is_standard_input(file: IO[bytes]) -> bool:
    try:
        return os.path.sameopenfile(file.fileno(), 0) and not os.path.samefile(file.fileno(), os.devnull)
    except OSError:
        return False


def _unpacked(file: IO[bytes], size: int, archive: int | None = None) -> bytes:
    """The first `size` bytes that the file holds, or all. `archive` is the size of the archive that the file is in."""
    if archive is None and isinstance(file, BufferedReader) and _is_plain(file.peek(_LONGEST)):
        raw = file.raw
        if size < 0 and isinstance(raw, FileIO) and raw.seekable():
            _require_size(os.fstat(raw.fileno()).st_size)
            raw.seek(file.tell())  # where it would copy all once more, for what it has read already
            return raw.readall()
    begin = file.read(_LONGEST)
    whole = _Rejoined(begin, file)
    modules = next((modules for mark, modules in _PACKED.items() if begin.startswith(mark)), None)
    if modules is None:
        return _limited(whole.read, size, lambda: archive or whole.count)
    unpack = _unpacker(modules)
    try:
        with unpack(whole) as unpacked:
            return _limited(unpacked.read, size, lambda: archive or whole.count)
    except (HistoryError, MemoryError):
        raise
    except EOFError:
        raise HistoryError("the compressed file is truncated: copy it again") from None
    except Exception as error:  # each module has its own
        raise HistoryError(f"the compressed file is damaged: {error}") from None


def _limited(more: Callable[[int], bytes], size: int, packed: Callable[[], int]) -> bytes:
    """Read `size` bytes or all, and stop as soon as they are too many. `packed` tells how many bytes they came from."""
    found = BytesIO()
    while chunk := more(_CHUNK if size < 0 else size - found.tell()):
        found.write(chunk)
        _require_size(found.tell())
        archives.require_ratio(found.tell(), packed())
    return found.getvalue()


def _require_size(size: int) -> None:
    if size > LARGEST:
        raise HistoryError(f"larger than {LARGEST >> 30} GiB: split the history by key, and check each part")


def _is_plain(begin: bytes) -> bool:
    """Whether a file that begins like this is certainly not packed. Of a pipe there may be only a byte so far."""
    return len(begin) >= _LONGEST and not begin.startswith(tuple(_PACKED))


def _unpacker(modules: Sequence[str]) -> Callable[[Any], IO[bytes]]:
    """What unpacks a file, from the first of the modules that there is."""
    for name in modules:
        with suppress(ImportError):
            found: Callable[[Any], IO[bytes]] = import_module(name).open
            return found
    from splitbrain.support.installation import install_command  # A small check does without it.

    raise HistoryError(
        f"compressed with zstd, which needs Python 3.14 or a backport: {install_command('backports.zstd')}"
    )


_PACKED: Final = {
    b"\x1f\x8b": ("gzip",),
    b"BZh": ("bz2",),
    b"\xfd7zXZ\0": ("lzma",),
    b"\x28\xb5\x2f\xfd": ("compression.zstd", "backports.zstd"),
}
"""By what a packed file begins with, the modules that unpack it; the first that there is will do."""

_LONGEST: Final = max(map(len, _PACKED))


class _Rejoined:
    """A file from its beginning, which was read already. A pipe cannot be wound back."""

    def __init__(self, begin: bytes, rest: IO[bytes]) -> None:
        self._begin = begin
        self._rest = rest
        self.count = 0
        """How many bytes were read so far."""

    def read(self, size: int = -1) -> bytes:
        """The next bytes."""
        if not self._begin:
            found = self._rest.read(size)
        elif size < 0:
            found, self._begin = self._begin + self._rest.read(), b""
        else:
            found, self._begin = self._begin[:size], self._begin[size:]
        self.count += len(found)
        return found

    def readable(self) -> bool:
        """It is."""
        return True

    def seekable(self) -> bool:
        """It may be a pipe."""
        return False


_ENCODINGS: Final = (
    (BOM_UTF8, "utf-8-sig"),
    (BOM_UTF32_LE, "utf-32"),  # before that of UTF-16, with which it begins
    (BOM_UTF32_BE, "utf-32"),
    (BOM_UTF16_LE, "utf-16"),
    (BOM_UTF16_BE, "utf-16"),
)


_COMMENTS: Final = re.compile(rb"(?:[ \t]*(?:#(?![\w.:/]*\s*\{)|//)[^\n]*\n)+(?=\s*[\[{])")
"""Comments before a document of JSON. (In EDN a tag begins so.)"""


def _text(data: bytes) -> bytes:
    """The text as UTF-8, with empty lines for comments before a document."""
    text = _decoded(data)
    comments = _COMMENTS.match(text) if text[:1] in (b"#", b"/") else None
    return b"\n" * comments[0].count(b"\n") + text[comments.end() :] if comments else text


def _decoded(data: bytes) -> bytes:
    """The text as UTF-8. Without a mark, UTF-16 shows by its zeros: the first character of any text here is ASCII."""
    if data.startswith(BOM_UTF8):
        return data[len(BOM_UTF8) :]
    encoding = next((name for mark, name in _ENCODINGS if data.startswith(mark)), None)
    if encoding is None and len(data) > 1 and b"\0" in data[:2]:
        encoding = "utf-16-be" if data[0] == 0 else "utf-16-le"
    if encoding is None:
        return data
    return getincrementaldecoder(encoding)().decode(data).encode()  # whose last character may be torn
