"""Recognizes ELF files without pyelftools, which is slow to import and installed only on Linux."""

from typing import Final

ELF_MAGIC: Final = b"\x7fELF"
