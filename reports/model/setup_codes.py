"""The reason and caveat codes of runs that need another setup, such as testable data files or a declared limit."""

from typing import Final

SHARED_FILES: Final = "shared-files"
DATA_OUTSIDE_DISK: Final = "data-outside-disk"
UNTRACKED_WRITES: Final = "untracked-writes"
REFUSED_MOVE: Final = "cross-device-rename"
DISK_STALL_EXIT: Final = "disk-stall-exit"
UNREAD_SERVERS: Final = "unread-servers"
EARLY_TEST_FAILURE: Final = "early-test-failure"
PARTIAL_WORKLOAD: Final = "partial-workload"
SKIPPED_TIME: Final = "skipped-time"
LARGE_VALUES: Final = "large-values"
CHOSEN_SIZE: Final = "chosen-size"
FAILED_UNDO: Final = "failed-undo"
FAILED_AFTER_START: Final = "failed-after-start"
UNREPRODUCED_WALK: Final = "unreproduced-walk"

SETUP_CODES: Final = (
    SHARED_FILES,
    DATA_OUTSIDE_DISK,
    UNTRACKED_WRITES,
    REFUSED_MOVE,
    DISK_STALL_EXIT,
    UNREAD_SERVERS,
    EARLY_TEST_FAILURE,
    PARTIAL_WORKLOAD,
    SKIPPED_TIME,
    LARGE_VALUES,
    CHOSEN_SIZE,
    FAILED_UNDO,
    FAILED_AFTER_START,
    UNREPRODUCED_WALK,
)
"""Neither more seeds nor longer runs help with these, so campaigns and test suites tolerate no such run."""
