"""The directories of the nodes of one run, on the disk of this machine.

At each boot, `Files` rebuilds a node's directory from the changes that have survived in its simulated `Storage`.
"""

import shutil
from collections.abc import Callable

from splitbrain.errors import RunDirectoryError
from splitbrain.systems.node import Storage
from splitbrain.systems.temporary import TemporaryDirectory

from .files import Files


class Directories:
    """Creates the `Files` for each boot of a node.

    `in_use` is whether a client has reached the service yet. Earlier writes to new disks then count as durable, because
    real servers run for a while before their first request, and the kernel writes their data back meanwhile.
    """

    def __init__(self) -> None:
        self.in_use = False
        self._top: TemporaryDirectory | None = None
        self._files: dict[str, Files] = {}
        """The files of each node's latest boot."""
        self._boots = 0
        self._failure: RunDirectoryError | None = None
        """The error from creating the directories. `remove` re-raises it, so that it is not reported as a node's crash.
        """

    def boot(self, node: str, storage: Storage, date: Callable[[], int]) -> Files:
        """Rebuild a node's directory for a new boot. `date` is the clock for file timestamps."""
        if self._top is None:
            try:
                self._top = TemporaryDirectory()
            except RunDirectoryError as error:
                self._failure = error
                raise

        previous = self._files.get(node)
        root = self._top.path / node
        if previous is None:
            files = self._files[node] = Files(root, storage, date, {}, self._is_in_use)
            return files

        # Move the old files aside, so that leftover writers cannot affect the new ones.
        self._boots += 1
        old = self._top.path / f"before {self._boots}"
        if root.exists():
            root.rename(old)
        # File timestamps carry over from the previous boot.
        files = self._files[node] = Files(root, storage, date, previous.dates, self._is_in_use)
        for path in previous.untracked(old):  # Files that Python never opened are not in the storage, so keep them.
            target = root / path.relative_to(old)
            target.parent.mkdir(parents=True, exist_ok=True)
            path.rename(target)
        return files

    def _is_in_use(self) -> bool:
        return self.in_use

    def lose(self, node: str) -> None:
        """Delete a node's directory, as when its disk is lost."""
        files = self._files.pop(node, None)
        if files is not None:
            shutil.rmtree(files.root, ignore_errors=True)

    def remove(self) -> None:
        """Remove all directories. Raise an error if they could not be created or became unusable."""
        top = self._top
        self._top = None
        self.in_use = False
        self._files.clear()
        if top is not None:
            top.close()
        if self._failure is not None:
            raise self._failure
