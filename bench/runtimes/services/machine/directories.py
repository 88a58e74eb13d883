"""The directories of the nodes of one run, on the disk of this machine."""

import shutil
from collections.abc import Callable

from splitbrain.errors import RunDirectoryError
from splitbrain.systems.node import Storage
from splitbrain.systems.temporary import TemporaryDirectory

from .files import Files


class Directories:
    """Gives each boot of a node its files.

    `in_use` is whether a client has reached a service by now. What servers have written on new disks before is taken to
    be durable then: in reality they are up for a while before anybody asks them, and their machines write it.
    """

    def __init__(self) -> None:
        self.in_use = False
        self._top: TemporaryDirectory | None = None
        self._files: dict[str, Files] = {}
        """Those of the last boot of each node."""
        self._boots = 0
        self._failure: RunDirectoryError | None = None
        """Why they could not be made. It is raised again in the end, so that it does not pass for a node's error."""

    def boot(self, node: str, storage: Storage, date: Callable[[], int]) -> Files:
        """The files with which a node starts, whose time `date` gives."""
        if self._top is None:
            try:
                self._top = TemporaryDirectory()
            except RunDirectoryError as error:
                self._failure = error
                raise
        before, root = self._files.get(node), self._top.path / node
        if before is None:
            files = self._files[node] = Files(root, storage, date, {}, self._is_in_use)
            return files
        # What still writes to the old files writes to no others.
        self._boots += 1
        old = self._top.path / f"before {self._boots}"
        if root.exists():
            root.rename(old)
        files = self._files[node] = Files(root, storage, date, before.dates, self._is_in_use)
        for path in before.foreign(old):
            target = root / path.relative_to(old)
            target.parent.mkdir(parents=True, exist_ok=True)
            path.rename(target)
        return files

    def _is_in_use(self) -> bool:
        return self.in_use

    def lose(self, node: str) -> None:
        """The disk of a node is gone."""
        files = self._files.pop(node, None)
        if files is not None:
            shutil.rmtree(files.root, ignore_errors=True)

    def remove(self) -> None:
        """Remove them all. Raises WorldError if they were not usable to the end."""
        top, self._top, self.in_use = self._top, None, False
        self._files.clear()
        if top is not None:
            top.close()
        if self._failure is not None:
            raise self._failure
