"""Why a run is inconclusive. Runs store these codes, so do not reword them. pass_rule.py lists the tolerated ones."""

from typing import Final

from msgspec import Struct

lazy from .record import Grade

SHARED_FILES: Final = "shared-files"
DATA_OUTSIDE_DISK: Final = "data-outside-disk"
UNTRACKED_WRITES: Final = "untracked-writes"
REFUSED_MOVE: Final = "cross-device-rename"
DISK_STALL_EXIT: Final = "disk-stall-exit"
UNREAD_SERVERS: Final = "unread-servers"
EARLY_TEST_FAILURE: Final = "early-test-failure"
PARTIAL_WORKLOAD: Final = "partial-workload"
SKIPPED_TIME: Final = "skipped-time"
CLOCK_JUMP: Final = "clock-jump"
LARGE_VALUES: Final = "large-values"
CHOSEN_SIZE: Final = "chosen-size"
FAILED_UNDO: Final = "failed-undo"
FAILED_AFTER_START: Final = "failed-after-start"
FAILED_MEMBERSHIP_CHANGE: Final = "failed-membership-change"
CHECKER_ERROR: Final = "checker-error"
LOST_HOST: Final = "lost-host"
UNREACHED: Final = "unreached"
UNSERVED_REQUEST: Final = "unserved-request"


class InconclusiveReason(Struct, frozen=True):
    """A reason that keeps a run without failures from being valid. Nothing tolerates one without a `code`."""

    sentence: str
    code: str = ""
    grade: "Grade" = "unknown"  # noqa: UP037
