"""The tutorial's project: the C server `kvd`, with or without its bug, and the adapter `kv.py`."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain import bench

TEMPLATE = Path(bench.__file__).with_name("templates") / "c"
COMMAND = (sys.executable, "-m", "splitbrain")
needs_compiler = pytest.mark.skipif(shutil.which("cc") is None, reason="there is no C compiler")


def create(folder: Path, *, fixed: bool = False) -> Path:
    folder.mkdir(parents=True)
    shutil.copy(TEMPLATE / "kv.py", folder)
    build(folder / "kvd", fixed=fixed)
    return folder


def build(program: Path, *, fixed: bool) -> None:
    source = (TEMPLATE / "kvd.c").read_text()
    if fixed:
        rename = 'rename("new", "data"); int folder = open(".", O_RDONLY); fsync(folder); close(folder);'
        source = source.replace('fopen("data", "w")', 'fopen("new", "w")')
        source = source.replace('err(1, "write");', f'err(1, "write"); {rename}')
    subprocess.run(["cc", "-pthread", "-x", "c", "-o", program, "-"], input=source, text=True, check=True)


def splitbrain(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([*COMMAND, *arguments], cwd=folder, capture_output=True, text=True)
