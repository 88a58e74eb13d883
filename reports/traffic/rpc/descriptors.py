"""Finds the Protocol Buffers descriptors that generated code embeds in a program. No code is executed."""

import ast
import mmap
import re
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice
from os.path import basename, isfile
from typing import Any, Final

from google.protobuf import descriptor_pool
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.message import DecodeError

from splitbrain.support.elf import ELF_MAGIC

MAX_DESCRIPTORS: Final = 2_000
MAX_DESCRIPTOR_BYTES: Final = 1 << 20

_GZIP_HEADER: Final = re.compile(rb"\x1f\x8b\x08\0\0\0\0\0\x02\xff")
"""Older generators for Go compress their descriptors."""
# A tag is `field number << 3 | wire type`. These are the tags of the fields of `FileDescriptorProto`.
_END_OF_NAME: Final = re.compile(rb"\.proto(?=[\x12\x1a\x22\x2a])")
_NAME_TAG, _SYNTAX_TAG = 0x0A, 0x62
_SINGLE_TAGS: Final = b"\x12\x42\x62\x70"  # package, options, syntax, edition
_REPEATED_TAGS: Final = b"\x1a\x22\x2a\x32\x3a\x50"  # dependency, message, enum, service, extension, public dependency
_LENGTH_DELIMITED: Final = 2


def pool_of(paths: Iterable[str]) -> Any:
    """Return a descriptor pool of the ELF files and `*_pb2.py` modules among the paths."""
    descriptors = (descriptor for path in paths for descriptor in _in_file(path))
    files = {descriptor.name: descriptor for descriptor in islice(descriptors, MAX_DESCRIPTORS)}
    by_basename = {basename(name): name for name in files}
    pool: Any = descriptor_pool.DescriptorPool()
    pending = dict(files)

    def add(name: str) -> None:
        file = pending.pop(name, None)
        if file is None:
            return
        # gogo/protobuf registers `kv.proto`, but imports it as `etcd/mvcc/mvccpb/kv.proto`.
        imports = [path if path in files else by_basename.get(basename(path)) for path in file.dependency]
        file.dependency[:] = list(filter(None, imports))
        for dependency in file.dependency:
            add(dependency)
        pool.Add(file)

    for name in files:
        with suppress(TypeError, ValueError, RecursionError):  # It is invalid, or uses a type that was not found.
            add(name)
    return pool


def _in_file(path: str) -> Iterator[FileDescriptorProto]:
    if not isfile(path):
        return
    with suppress(OSError, ValueError, SyntaxError), open(path, "rb") as file:
        if path.endswith("_pb2.py"):
            for node in ast.walk(ast.parse(file.read())):
                if isinstance(node, ast.Constant) and isinstance(node.value, bytes):
                    yield from _in_bytes(node.value)
        elif file.read(4) == ELF_MAGIC:
            yield from _in_program(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ))


def _in_program(program: mmap.mmap) -> Iterator[FileDescriptorProto]:
    yield from _in_bytes(program)
    for header in islice(_GZIP_HEADER.finditer(program), MAX_DESCRIPTORS):
        compressed = program[header.start() : header.start() + MAX_DESCRIPTOR_BYTES]
        with suppress(zlib.error):
            yield from _in_bytes(zlib.decompressobj(16 + zlib.MAX_WBITS).decompress(compressed, MAX_DESCRIPTOR_BYTES))


def _in_bytes(data: bytes | mmap.mmap) -> Iterator[FileDescriptorProto]:
    """A descriptor starts with its file name: a tag, a length, and text that ends with `.proto`."""
    for name in islice(_END_OF_NAME.finditer(data), 10 * MAX_DESCRIPTORS):
        for length in range(len("a.proto"), 128):  # Search backwards for the tag and a matching one-byte length.
            start = name.end() - length - 2
            if start >= 0 and data[start] == _NAME_TAG and data[start + 1] == length:
                with suppress(DecodeError, IndexError):
                    candidate = data[start : start + MAX_DESCRIPTOR_BYTES]
                    yield FileDescriptorProto.FromString(candidate[: _end(candidate, length + 2)])
                break


def _end(data: bytes, position: int) -> int:
    """A descriptor has no length. It ends where its field numbers stop rising, or after `syntax = "proto3"`."""
    lowest_tag = 0
    while position < len(data):
        tag = data[position]
        if tag < lowest_tag or tag not in _SINGLE_TAGS + _REPEATED_TAGS:
            break
        number, position = _varint(data, position + 1)
        if tag & 7 == _LENGTH_DELIMITED:
            position += number
        if tag == _SYNTAX_TAG and data.endswith(b"proto3", 0, position):
            break
        lowest_tag = tag + 1 if tag in _SINGLE_TAGS else tag
    return position


def _varint(data: bytes, start: int) -> tuple[int, int]:
    """Return a 32-bit number and the position after it."""
    number = 0
    for index in range(5):
        number |= (data[start + index] & 127) << 7 * index
        if data[start + index] < 128:
            return number, start + index + 1
    raise DecodeError("the number is too long")
