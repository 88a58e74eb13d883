"""Reads text from a file, a pipe or standard input, handling compression and Unicode encodings."""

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
from splitbrain.support.threads import reader_threads
lazy from splitbrain.support.installation import install_command

from . import archives, etcd_report
from ._native import NATIVE

if NATIVE:
    from ._native import _reader

STDIN: Final = "-"
"""The path that stands for standard input."""

MAX_FILE_BYTES: Final = 8 << 30
"""The maximum file size in bytes, after decompression."""

_CHUNK_BYTES: Final = 1 << 22


def read(path: str | os.PathLike[str], size: int = -1) -> bytes:
    """Return the file's text as UTF-8 without a byte-order mark. With `size`, read only about that many bytes.

    Decompresses gzip, bz2, xz and zstd, and reads an etcd report folder as one file. A binary file is not decoded.
    Raises `HistoryError`, with the path, if the file cannot be read.
    """
    try:
        if os.fspath(path) == STDIN:
            return _content(path, _read_decompressed(sys.stdin.buffer, size))
        with open(path, "rb") as file:
            # A device such as /dev/zero may never end.
            if stat.S_ISCHR(os.fstat(file.fileno()).st_mode) and not _is_standard_input(file):
                raise HistoryError("a device, not a file")
            return _content(path, _read_decompressed(file, size))
    except HistoryError as error:
        raise HistoryError(error.reason, str(path)) from None
    except NotADirectoryError:  # The path leads through a file, as in `store.zip/history.edn`.
        with archives.open_member(path) as member:
            if member is not None:
                return _read_member(member, os.fspath(path), size)
        members = archives.members(archives.existing_prefix(path)) or ()
        return _read_concatenated(
            etcd_report.clients(os.fspath(path), members), size, HistoryError("no such file", str(path))
        )
    except FileNotFoundError:
        raise HistoryError("no such file", str(path)) from None
    except IsADirectoryError:
        directory_error = HistoryError("a directory, not a file: specify a file inside it", str(path))
        return _read_concatenated(etcd_report.in_folder(os.fspath(path)), size, directory_error)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else None
        raise HistoryError(f"cannot be read: {reason or error}", str(path)) from None
    except MemoryError:
        raise HistoryError("too large to fit in memory", str(path)) from None


def is_bincode(path: str | os.PathLike[str], data: bytes) -> bool:
    """Return whether the name or the first bytes show a binary file of dbcop, the only format that is not text."""
    if ".bincode" in os.path.basename(os.fsdecode(path)).lower() and b"\0" in data[:8]:
        return True
    # Five small 64-bit numbers, and the length and first letter of a name.
    return data[4:8] == bytes(4) and re.match(rb"(?s)(?:.{4}\0{4}){5}[^\0]\0{7}[ -~]", data) is not None


def _read_member(file: IO[bytes], path: str, size: int) -> bytes:
    """The text of a file in an archive."""
    try:
        return _content(path, _read_decompressed(file, size, os.path.getsize(archives.existing_prefix(path))))
    except HistoryError as error:
        raise HistoryError(error.reason, path) from None


def _read_concatenated(files: Sequence[str], size: int, error: HistoryError) -> bytes:
    """Concatenate the files' texts. Raise `error` if there are no files."""
    if not files:
        raise error from None
    return b"\n".join(read(file, size) for file in files)


def watch_files(report: str) -> Sequence[str]:
    """Return the relative paths of the non-empty watch files in an etcd report, which may be in an archive."""
    if os.path.isdir(report):
        paths = etcd_report.in_folder(report, etcd_report.WATCHES_FILE)
    else:
        paths = etcd_report.clients(
            report, archives.members(archives.existing_prefix(report)) or (), etcd_report.WATCHES_FILE
        )
    return [os.path.relpath(path, report) for path in paths if read(path, _CHUNK_BYTES).strip(b"{}[] \r\n")]


def _is_standard_input(file: IO[bytes]) -> bool:
    try:
        return os.path.sameopenfile(file.fileno(), 0) and not os.path.samefile(file.fileno(), os.devnull)
    except OSError:
        return False


def _read_decompressed(file: IO[bytes], size: int, archive_size: int | None = None) -> bytes:
    """Return the first `size` decompressed bytes, or all if `size` is negative."""
    if archive_size is None and isinstance(file, BufferedReader) and _is_uncompressed(file.peek(_MAX_MAGIC_BYTES)):
        raw = file.raw
        if size < 0 and isinstance(raw, FileIO) and raw.seekable():
            # Bypass the buffered reader, which would copy the whole file to prepend the peeked bytes.
            return _read_to_end(raw, file.tell())

    header = file.read(_MAX_MAGIC_BYTES)
    stream = _PrefixedStream(header, file)
    modules = next((modules for magic, modules in _DECOMPRESSORS.items() if header.startswith(magic)), None)
    if modules is None:
        return _read_within_limits(stream.read, size, lambda: archive_size or stream.bytes_read)

    unpack = _decompressor(modules)
    try:
        with unpack(stream) as unpacked:
            return _read_within_limits(unpacked.read, size, lambda: archive_size or stream.bytes_read)
    except HistoryError, MemoryError:
        raise
    except EOFError:
        raise HistoryError("the compressed file is truncated: copy it again") from None
    except Exception as error:  # Each decompressor has its own exception types.
        raise HistoryError(f"the compressed file is damaged: {error}") from None


def _read_to_end(file: FileIO, offset: int) -> bytes:
    """Read an uncompressed file from this offset on. The command line reads a large file on several threads."""
    size = os.fstat(file.fileno()).st_size
    _require_size(size)
    threads = reader_threads(size) if NATIVE and not offset else 1
    data = (_reader.read_large_file(file.fileno(), size, threads) if threads > 1 else None) or b""
    file.seek(offset + len(data))
    return data + file.readall()  # The file may have grown. Adding an empty part copies nothing.


def _read_within_limits(read_chunk: Callable[[int], bytes], size: int, compressed_size: Callable[[], int]) -> bytes:
    """Read `size` bytes, or all if it is negative, checking the size and compression limits after each chunk."""
    buffer = BytesIO()
    while chunk := read_chunk(_CHUNK_BYTES if size < 0 else size - buffer.tell()):
        buffer.write(chunk)
        _require_size(buffer.tell())
        archives.require_ratio(buffer.tell(), compressed_size())
    return buffer.getvalue()


def _require_size(size: int) -> None:
    if size > MAX_FILE_BYTES:
        raise HistoryError(f"larger than {MAX_FILE_BYTES >> 30} GiB: split the history by key, and check each part")


def _is_uncompressed(header: bytes) -> bool:
    """Return whether the header rules out compression. A pipe may not have delivered enough bytes to decide."""
    return len(header) >= _MAX_MAGIC_BYTES and not header.startswith(tuple(_DECOMPRESSORS))


def _decompressor(modules: Sequence[str]) -> Callable[[Any], IO[bytes]]:
    """Return the `open` function of the first module that can be imported."""
    for name in modules:
        with suppress(ImportError):
            open_file: Callable[[Any], IO[bytes]] = import_module(name).open
            return open_file
    raise HistoryError(
        f"compressed with zstd, which needs Python 3.14 or a backport: {install_command('backports.zstd')}"
    )


_DECOMPRESSORS: Final = {
    b"\x1f\x8b": ("gzip",),
    b"BZh": ("bz2",),
    b"\xfd7zXZ\0": ("lzma",),
    b"\x28\xb5\x2f\xfd": ("compression.zstd", "backports.zstd"),
}
"""The decompression modules for each magic number, in order of preference."""

_MAX_MAGIC_BYTES: Final = max(map(len, _DECOMPRESSORS))


class _PrefixedStream:
    """A stream with its already consumed header put back in front, because a pipe cannot be rewound."""

    def __init__(self, header: bytes, rest: IO[bytes]) -> None:
        self._header = header
        self._rest = rest
        self.bytes_read = 0
        """How many bytes were read so far."""

    def read(self, size: int = -1) -> bytes:
        if not self._header:
            chunk = self._rest.read(size)
        elif size < 0:
            chunk = self._header + self._rest.read()
            self._header = b""
        else:
            chunk = self._header[:size]
            self._header = self._header[size:]
        self.bytes_read += len(chunk)
        return chunk

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return False


_ENCODINGS: Final = (
    (BOM_UTF8, "utf-8-sig"),
    (BOM_UTF32_LE, "utf-32"),  # This must precede the UTF-16 mark, which is a prefix of it.
    (BOM_UTF32_BE, "utf-32"),
    (BOM_UTF16_LE, "utf-16"),
    (BOM_UTF16_BE, "utf-16"),
)


_COMMENTS: Final = re.compile(rb"(?:[ \t]*(?:#(?![\w.:/]*\s*\{)|//)[^\n]*\n)+(?=\s*[\[{])")
"""Matches comments before a JSON document, but not EDN tags, which also start with `#`."""


def _content(path: str | os.PathLike[str], data: bytes) -> bytes:
    """Convert a text to UTF-8, and replace any comments before a JSON document with empty lines."""
    if is_bincode(path, data):
        return data
    text = _decoded(data)
    comments = _COMMENTS.match(text) if text[:1] in (b"#", b"/") else None
    return b"\n" * comments[0].count(b"\n") + text[comments.end() :] if comments else text


def _decoded(data: bytes) -> bytes:
    """Convert to UTF-8.

    Without a byte-order mark, UTF-16 is detected by the zero byte of its first, ASCII character. If that guess
    gives invalid or NUL characters, the file is binary, and is returned unchanged.
    """
    if data.startswith(BOM_UTF8):
        return data[len(BOM_UTF8) :]
    encoding = next((name for mark, name in _ENCODINGS if data.startswith(mark)), None)
    if encoding is not None:
        return getincrementaldecoder(encoding)().decode(data).encode()  # The last character may be truncated.
    if len(data) > 1 and b"\0" in data[:2]:
        with suppress(UnicodeDecodeError):
            text = getincrementaldecoder("utf-16-be" if data[0] == 0 else "utf-16-le")().decode(data)
            if "\0" not in text[:100].rstrip("\0"):
                return text.encode()
    return data
