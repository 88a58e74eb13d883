"""The damage that a fault has done to one file of a real program."""

from msgspec import Struct


class Loss(Struct, frozen=True, gc=False):
    """A file has lost unsynced changes. `path` leads to it from the server's directory."""

    server: str
    path: str
    what: str = ""
    """Some words such as `its name` or `torn: 3 of 40 sectors`; "" if nothing more is known."""
    age: int | None = None
    """The nanoseconds from the oldest lost change to the fault, if that is known."""
    ext4_keeps: bool = False
    """Whether ext4 with its default options has a rule against this loss. Other file systems do not."""

    def __str__(self) -> str:
        return f"{self.server}/{self.path}" + (f" ({self.what})" if self.what else "")
