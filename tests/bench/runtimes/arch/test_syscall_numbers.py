"""The tables of system call numbers, compared with the kernel's headers."""

import subprocess

import pytest
from traced import require

from splitbrain.bench.runtimes.arch.host import ARCHITECTURES, Architecture
from splitbrain.bench.runtimes.arch.syscalls import syscall_names

FIRST_SHARED_NUMBER = 424
"""From here on, numbers are equal on all architectures. The installed headers may be too old to have them."""


@pytest.mark.parametrize("architecture", ARCHITECTURES, ids=lambda each: each.name)
def test_numbers_match_the_kernel_headers(architecture: Architecture) -> None:
    compiler = f"{architecture.name}-linux-gnu-gcc"
    require(compiler)
    known = {name: number for each in ARCHITECTURES for number, name in syscall_names(each).items()}
    source = "#include <asm/unistd.h>\n" + "\n".join(f"__NR_{name}" for name in known)
    expanded = subprocess.check_output([compiler, "-E", "-P", "-"], input=source, text=True).split()
    expected = {number: name for name, number in known.items() if number >= FIRST_SHARED_NUMBER}
    expected |= {int(number): name for name, number in zip(known, expanded, strict=True) if number.isdigit()}
    assert syscall_names(architecture) == expected
