"""The place of this user's temporary directories.

Each name begins with the number of the process that made it, so that `splitbrain clean` can find unused directories.
"""

import os
import tempfile
from pathlib import Path

from ..errors import RunDirectoryError


def temporary_directory() -> Path:
    """A new directory of this process. Raises RunDirectoryError if it cannot be made."""
    place = root()
    try:
        return Path(tempfile.mkdtemp(prefix=f"{os.getpid()}-", dir=place))
    except OSError as error:
        raise RunDirectoryError(f"{error.filename}: cannot be made: {error.strerror}") from None


def root() -> Path:
    """The directory around them. Raises RunDirectoryError if somebody else owns the place."""
    user = os.getuid() if hasattr(os, "getuid") else 0
    path = Path(tempfile.gettempdir()) / f"splitbrain-{user}"
    try:
        path.mkdir(mode=0o700, exist_ok=True)
        if path.is_symlink() or path.stat().st_uid != user:
            raise RunDirectoryError(f"{path}: belongs to somebody else: set TMPDIR to another directory")
    except OSError as error:
        raise RunDirectoryError(f"{path}: cannot be made: {error.strerror}") from None
    return path
