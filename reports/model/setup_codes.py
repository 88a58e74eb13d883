"""The reason and caveat codes of runs that need another setup, such as data files that the simulator can test."""

from typing import Final

SHARED_FILES: Final = "shared-files"
DATA_OUTSIDE_DISK: Final = "data-outside-disk"
UNTRACKED_WRITES: Final = "untracked-writes"
REFUSED_MOVE: Final = "cross-device-rename"
DISK_STALL_EXIT: Final = "disk-stall-exit"
UNREAD_SERVERS: Final = "unread-servers"

SETUP_CODES: Final = (SHARED_FILES, DATA_OUTSIDE_DISK, UNTRACKED_WRITES, REFUSED_MOVE, DISK_STALL_EXIT, UNREAD_SERVERS)
"""Neither more seeds nor longer runs help with these, so campaigns and test suites tolerate no such run."""
