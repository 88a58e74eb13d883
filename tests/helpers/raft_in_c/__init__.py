"""A Raft server in C with planted bugs."""

import shutil
import subprocess
from pathlib import Path

from traced import require

HERE = Path(__file__).parent


def build(adapter: Path, *compiler_flags: str) -> str:
    """Copy the adapter to this path, compile the server next to it, and return the system's name.

    The adapter is imported by its file name, so each test needs a different one.
    """
    require("cc")
    subprocess.run(["cc", *compiler_flags, "-w", "-o", adapter.with_name("quorum"), HERE / "quorum.c"], check=True)
    return str(shutil.copy(HERE / "adapter.py", adapter))
