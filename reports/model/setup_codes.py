"""The reason and caveat codes of runs whose servers kept their files where the simulator cannot test them."""

from typing import Final

SHARED_FILES: Final = "shared-files"
DATA_OUTSIDE_DISK: Final = "data-outside-disk"
UNTRACKED_WRITES: Final = "untracked-writes"
REFUSED_MOVE: Final = "cross-device-rename"

SETUP_CODES: Final = (SHARED_FILES, DATA_OUTSIDE_DISK, UNTRACKED_WRITES, REFUSED_MOVE)
"""Neither more seeds nor longer runs help with these, so campaigns and test suites tolerate no such run."""
