"""The damage that a fault has done to one file of an external program."""

from typing import Literal

from msgspec import Struct


class DirectoryChange(Struct, frozen=True, gc=False):
    """A call that changed a directory. Only a sync of that directory makes it durable."""

    call: Literal["create", "rename", "remove"]
    path: str
    new_path: str = ""

    def __str__(self) -> str:
        return f"{self.call} {self.path}" + (f" → {self.new_path}" if self.new_path else "")


class Loss(Struct, frozen=True, gc=False):
    """A file that has lost unsynced changes. `path` is relative to the server's directory."""

    server: str
    path: str
    what: str = ""
    """A description of the loss, such as `remove log` or `torn: 3 of 40 sectors`, or "" if none is known."""
    age: int | None = None
    """The nanoseconds from the oldest lost change to the fault, if that is known."""
    ext4_keeps: bool = False
    """Whether ext4 with its default options prevents this loss. Other file systems do not."""
    is_torn: bool = False
    """Whether the file kept its name, and only some of its unsynced sectors."""
    has_zeros: bool = False
    """Whether zeros replaced lost data at the end of the file."""
    undone: DirectoryChange | None = None
    """The directory change that the power failure undid, if that is how the path lost or regained a file."""

    @property
    def is_source_of_rename(self) -> bool:
        """An undone rename also affects its old path, whose loss says nothing new."""
        return self.undone is not None and self.undone.new_path not in ("", self.path)

    def __str__(self) -> str:
        return f"{self.server}/{self.path}" + (f" ({self.what})" if self.what else "")
