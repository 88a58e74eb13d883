"""Collects the tracer's reports on the use of files (_native/data_flow.hpp) into a `FileUsage`."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final, cast

from msgspec.structs import replace

from splitbrain.nemesis.injection.file_points import FileStep, step_of, without_numbers

from ..file_usage import Fallback, FileUsage, FileUse, Location, RefusedMove
from .environment import LINKED_PATHS

REPORT_KINDS: Final = ("flow", "refused", "flushed")


class DataFlow:
    """`names` has the name of each of the tracer's nodes. Programs see their directories in `workspace`.

    `exists` tests a path as programs see it.
    """

    def __init__(self, names: Sequence[str], workspace: Path, exists: Callable[[Path], bool]) -> None:
        self._exists = exists
        self._names = names
        self._workspace = workspace
        self._uses: dict[str, dict[tuple[str, str, str, str], str]] = {"read": {}, "synced": {}, "updated": {}}
        """For each use, the first path by server, writer, location and series (the path without its digits)."""
        self._moves: list[RefusedMove] = []
        self._pending_targets: defaultdict[str, set[str]] = defaultdict(set)
        """For each server, the targets of its refused moves that it has not changed since."""
        self._fallbacks: dict[tuple[str, str], Fallback] = {}
        """By server and target. It holds for all such moves, because a kill can precede the fallback of one."""
        self._removed_series: defaultdict[str, set[str]] = defaultdict(set)
        """For each server, the series of the pending targets that it has removed."""
        self._probe_series: set[str] = set()
        """They hold for all servers, because a kill can interrupt a probe."""
        self._surviving_series: set[str] = set()
        """The series of the targets that a restarted server could have read."""
        self._renamed_series: set[str] = set()
        self._flushed_at: dict[str, int] = {}

    @property
    def remarks(self) -> list[str]:
        """The first refused move without a known fallback, which may explain a server's error."""
        failed = next((move for move in self._moves_since(0) if move.fallback in ("none", "unknown")), None)
        return [failed.sentence] if failed else []

    def on_report(self, server: str, kind: str, details: bytes, time: int) -> None:
        fields = details.decode(errors="replace").split("\0")
        if kind == "flow":
            use, location, writer, series, path = fields
            self._uses[use].setdefault((server, self._names[int(writer)], location, series), path)
        elif kind == "refused":
            source, target = (self._display_path(server, path) for path in fields)
            is_on_disk = Path(fields[1]).is_relative_to(self._workspace / server)
            self._pending_targets[server].add(target)
            self._moves.append(RefusedMove(server, source, target, time, "none" if is_on_disk else "unknown"))
        else:
            self.on_flush(server, time)

    def on_start(self, server: str) -> None:
        self._pending_targets[server].clear()
        self._removed_series[server].clear()
        for owner, target in self._fallbacks:
            if owner == server and self._exists(self._workspace / server / target):
                self._surviving_series.add(_series_of(target))

    def on_flush(self, server: str, time: int) -> None:
        """Record that all the server's changes became durable without a sync."""
        self._flushed_at[server] = time

    def on_file_call(self, server: str, details: bytes) -> None:
        """Check whether a change on the server's disk makes up for a refused move."""
        pending = self._pending_targets[server]
        if not self._moves:
            return
        step, _ = step_of(details)
        if step.new_path:
            self._renamed_series.add(_series_of(step.path))
        if not pending:
            return
        self._detect_probe(server, step)
        target = step.new_path or step.path
        if target in pending and step.call in ("create", "truncate", "write", "rename"):
            pending.remove(target)
            self._fallbacks[server, target] = "rename" if step.call == "rename" else "copy"

    def usage(self, opened: Iterable[str], origin: int = 0) -> FileUsage:
        """Return the observations. Their times are relative to `origin`, when the cluster was ready.

        `opened` are the paths that servers have tried to open for reading.
        """
        reads = self._files("read")
        # A lost or empty file is never read, so a target is unused only if it survived and was not even opened.
        paths = [*(path for path in opened if not path.startswith(("/proc/", "/sys/"))), *(use.path for use in reads)]
        sources = {move.source for move in self._moves}  # A copy opens these.
        used = {_series_of(path) for path in paths if path not in sources} if self._moves else set()
        unused = self._surviving_series - self._renamed_series - used
        moves = (move for move in self._moves_since(origin) if _series_of(move.target) not in unused)
        return FileUsage(
            reread=tuple(use for use in reads if use.server == use.writer),
            shared=tuple(use for use in reads if use.server != use.writer),
            synced=self._files("synced"),
            refused_moves=tuple(moves),
            flushed=frozenset(server for server, time in self._flushed_at.items() if time >= origin),
        )

    def _detect_probe(self, server: str, step: FileStep) -> None:
        """Recognize a move that only tested where temporary files can go, so that its refusal does no harm.

            rename /tmp/.state17 .state42 (refused); remove .state42; rename .state93 state

        The removal alone is not enough: `mv` also removes its target, before it copies.
        """
        if step.call == "remove" and step.path in self._pending_targets[server]:
            self._removed_series[server].add(without_numbers(step.path))
        elif step.call == "rename" and without_numbers(step.path) in self._removed_series[server]:
            self._probe_series.add(without_numbers(step.path))

    def _moves_since(self, origin: int) -> Iterator[RefusedMove]:
        for move in self._moves:
            fallback = self._fallbacks.get((move.server, move.target), move.fallback)
            is_probe = fallback == "none" and without_numbers(move.target) in self._probe_series
            if move.time >= origin and not is_probe:
                yield replace(move, time=move.time - origin, fallback=fallback)

    def _files(self, use: str) -> tuple[FileUse, ...]:
        repeated = {(writer, series) for _, writer, _, series in self._uses["updated"]}
        files = []
        for (server, writer, location, series), path in self._uses[use].items():
            shown = self._display_path(server, path)
            files.append(FileUse(server, writer, shown, cast(Location, location), (writer, series) in repeated))
        return tuple(files)

    def _display_path(self, server: str, path: str) -> str:
        """Replace the simulator's own folders. The result is relative to the server's directory, if it is near it."""
        prefixes = {self._workspace / server: "", self._workspace: "../", Path(LINKED_PATHS["HOME"]): "$HOME/"}
        for folder, prefix in prefixes.items():
            if Path(path).is_relative_to(folder):
                return f"{prefix}{Path(path).relative_to(folder)}"
        return path


def _series_of(path: str) -> str:
    """Omit the folder, which a program may reach through a link."""
    return without_numbers(Path(path).name)
