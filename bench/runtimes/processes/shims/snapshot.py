"""Simulates a power failure for any program, by restoring an earlier copy of its files."""

import os
import shutil
from pathlib import Path


class Snapshot:
    """Copies `directory` to the new directory `copy`, so that it can be restored later.

    Restoring discards all later writes, even synced ones, as if the disk had ignored the syncs. This needs no shim, so
    it also works for Go programs. Stop the program (SIGSTOP) first, or files may be copied in the middle of a change.
    """

    def __init__(self, directory: Path, copy: Path) -> None:
        self._directory = directory
        self._copy = copy
        _copy(directory, copy)

    def changed(self) -> list[str]:
        """Return the paths of the files that were added, removed or modified since the snapshot."""
        before, after = _states(self._copy), _states(self._directory)
        return sorted(name for name in {*before, *after} if before.get(name) != after.get(name))

    def restore(self) -> int:
        """Restore the directory, and return the number of changed files. No process may have its files open.

        The snapshot is kept, and can be restored again.
        """
        changed = len(self.changed())
        for entry in self._directory.iterdir():
            if entry.is_dir() and not entry.is_symlink():
                shutil.rmtree(entry)
            else:
                entry.unlink()
        _copy(self._copy, self._directory)
        return changed

    def drop(self) -> None:
        """Remove the copy."""
        shutil.rmtree(self._copy)


def _copy(source: Path, into: Path) -> None:
    """Copy regular files, directories and links with owners, modes and times; sockets and pipes are left out."""
    shutil.copytree(source, into, symlinks=True, dirs_exist_ok=True, ignore=_special_files)
    for path in (source, *source.rglob("*")):
        copied = into / path.relative_to(source)
        if os.path.lexists(copied):
            found = path.lstat()
            os.chown(copied, found.st_uid, found.st_gid, follow_symlinks=False)


def _special_files(directory: str, names: list[str]) -> list[str]:
    paths = [Path(directory, name) for name in names]
    return [path.name for path in paths if not (path.is_symlink() or path.is_file() or path.is_dir())]


def _states(directory: Path) -> dict[str, tuple[int, int]]:
    """Return each file's size and modification time, both of which `_copy` preserves."""
    files = [path for path in directory.rglob("*") if path.is_file() and not path.is_symlink()]
    return {str(path.relative_to(directory)): (path.stat().st_size, path.stat().st_mtime_ns) for path in files}
