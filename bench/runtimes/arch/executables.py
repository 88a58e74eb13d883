"""Recognizes a program that was built for another platform. `execvp` would run it as a shell script."""

from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.elf import ELF_MAGIC

from .host import ARCHITECTURES, architecture_label, host_architecture, host_architecture_name

_MACH_O_MAGIC: Final = b"\xcf\xfa\xed\xfe"
_E_MACHINE: Final = slice(18, 20)


def require_host_executable(path: str) -> None:
    """Raise UsageError if the program is for macOS or another supported architecture."""
    try:
        with open(path, "rb") as file:
            header = file.read(_E_MACHINE.stop)
    except OSError:  # Starting the program reports this.
        return
    if target := _foreign_target(header):
        host = architecture_label(host_architecture_name())
        raise UsageError(f"{path} is built for {target}: rebuild it for Linux on {host}")


def _foreign_target(header: bytes) -> str:
    if header.startswith(_MACH_O_MAGIC):
        return "macOS"
    if not header.startswith(ELF_MAGIC):
        return ""
    labels = {each.elf_machine: each.label for each in ARCHITECTURES if each != host_architecture()}
    return labels.get(int.from_bytes(header[_E_MACHINE], "little"), "")
