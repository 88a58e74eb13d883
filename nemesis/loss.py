"""The damage that a fault has done to one file of an external program."""

from msgspec import Struct


class Loss(Struct, frozen=True, gc=False):
    """A file that has lost unsynced changes. `path` is relative to the server's directory."""

    server: str
    path: str
    what: str = ""
    """A description of the loss, such as `its name` or `torn: 3 of 40 sectors`, or "" if no details are known."""
    age: int | None = None
    """The nanoseconds from the oldest lost change to the fault, if that is known."""
    ext4_keeps: bool = False
    """Whether ext4 with its default options prevents this loss. Other file systems do not."""
    is_torn: bool = False
    """Whether the file kept its name, and only some of its unsynced sectors."""
    has_zeros: bool = False
    """Whether zeros replaced lost data at the end of the file."""

    def __str__(self) -> str:
        return f"{self.server}/{self.path}" + (f" ({self.what})" if self.what else "")
