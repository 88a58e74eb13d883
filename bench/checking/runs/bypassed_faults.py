"""Decides whether simulated servers kept or exchanged their data where the run's faults could not reach it.

For example, a server appends each write to /tmp/kv.log, and reads that file after a power failure. Only its directory
is a simulated disk, so it would pass without ever syncing. The run is inconclusive instead.

A file's name says nothing about its purpose, so *data* is recognized by its use (bench/runtimes/file_usage.py): the
server keeps writing it while serving, and it is read back. A log is never read, a pid file is written before the server
serves, and a simple cache is written once.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.family import BLOCKING_LINKS, DISK_FAULTS, FILE_ERRORS, KILLS, PACKETS
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.reason_codes import DATA_OUTSIDE_DISK, SHARED_FILES, UNTRACKED_WRITES, InconclusiveReason
from splitbrain.systems.groups import is_declared_store
from splitbrain.systems.traits import has_verified_declaration, may_share_volumes

from ...runtimes.file_usage import FileUsage, FileUse
from .run_metrics import RunMetrics

NETWORK_FAULTS: Final = (*BLOCKING_LINKS, *PACKETS)


def bypass_reason(run: RunMetrics) -> InconclusiveReason | None:
    """Return why the run is inconclusive, or None."""
    if may_share_volumes(run.system) and _uses_volumes(run.finished.runtime.files):
        return None  # Its services share volumes on purpose, and their other files may only be caches.
    shared = run.finished.runtime.files.shared
    # A declared store must replicate. An adapter's servers may share storage by design, but no partition splits that.
    must_use_network = is_declared_store(run.system.database) or _has_network_faults(run)
    if must_use_network and _is_data(shared):
        limit = _shared_limit(run, shared)
    elif unreached := next(_unreached_data(run), None):
        limit = _disk_limit(run, unreached)
    elif server := _flushed_without_sync(run):
        limit = _flush_limit(server)
    else:
        return None
    return InconclusiveReason(limit.text, limit.code, "inert")


def bypass_caveats(run: RunMetrics) -> Iterator[Caveat]:
    """Yield the caveats for reach.py. A run had a chance if its faults were meant to reach data, and not a cache."""
    runtime = run.finished.runtime
    files = runtime.files
    targets = _disk_fault_targets(run)
    if run.test.plan and run.test.plan.aim:  # Crash points, too, exist only on the disk.
        targets |= _targets(run, KILLS)
    if files.shared and not may_share_volumes(run.system):
        yield replace(_shared_limit(run, files.shared), subject="the data that servers share in files")
    if unreached := [use for use in files.reread if use.server in targets and use.location != "disk"]:
        chances = int(any(_unreached_data(run)))
        yield replace(_disk_limit(run, unreached), subject="all data with a disk fault", chances=chances)
    elif flushed := sorted(files.flushed & targets):
        yield replace(_flush_limit(flushed[0]), subject="all directories with a disk fault")
    if runtime.network_bypass and _has_network_faults(run):
        yield Caveat(
            "network-bypassed", runtime.network_bypass, subject="all connections with a network fault", chances=1
        )


def _unreached_data(run: RunMetrics) -> Iterator[Sequence[FileUse]]:
    """Yield the data files of each server that had a disk fault which could not reach them."""
    files = run.finished.runtime.files
    for server in sorted(_disk_fault_targets(run)):
        used = [use for use in files.reread if use.server == server]
        if not used and server in _targets(run, FILE_ERRORS):  # These faults cause no restart, so nothing is read.
            used = [use for use in files.synced if use.server == server]
        reached = [use for use in used if use.location == "disk"]
        unreached = [use for use in used if use.location != "disk"]
        has_no_other_source = run.test.servers == 1 and not reached and not may_share_volumes(run.system)
        if unreached and (has_no_other_source or _is_data(unreached)):
            yield unreached


def _flushed_without_sync(run: RunMetrics) -> str | None:
    """Return a server that never synced a file, but read back data that its disk had to keep."""
    files = run.finished.runtime.files
    rereading = {use.server for use in files.reread if use.is_repeated}
    syncing = {use.server for use in files.synced}
    return min((files.flushed & rereading & _disk_fault_targets(run)) - syncing, default=None)


def _uses_volumes(files: FileUsage) -> bool:
    return bool(files.shared) or any(use.location == "disk" for use in (*files.reread, *files.synced))


def _is_data(uses: Sequence[FileUse]) -> bool:
    """Whether the files were written more than once in all. A store may have a file for each key."""
    return any(use.is_repeated for use in uses) or len({use.path for use in uses}) > 1


def _disk_fault_targets(run: RunMetrics) -> set[str]:
    """Return the servers whose disk a fault was meant to test."""
    if run.system.database is None:  # A Maelstrom node loses unsynced data in any kill.
        return _targets(run, KILLS)
    aim = run.test.plan.aim if run.test.plan else None
    # A crash-point search cuts the power at syncs on the disk. With the data elsewhere, only its kills remain.
    searches_syncs = aim is not None and aim.at_syncs is not None and not aim.only
    return _targets(run, (*DISK_FAULTS, *KILLS) if searches_syncs else DISK_FAULTS)


def _targets(run: RunMetrics, families: Collection[str]) -> set[str]:
    effects = (effect for effect in run.finished.effects if effect.started is not None and effect.family in families)
    return {server for effect in effects for server in effect.targets}


def _has_network_faults(run: RunMetrics) -> bool:
    return any(effect.started is not None and effect.family in NETWORK_FAULTS for effect in run.finished.effects)


def _shared_limit(run: RunMetrics, uses: Iterable[FileUse]) -> Caveat:
    use = _best_example(uses)
    text = f"{use.server} read {use.path}, which {use.writer} wrote, so they share data that no network fault reaches"
    return Caveat(SHARED_FILES, f"{text}: keep each server's data in {_directory_name(run)}")


def _disk_limit(run: RunMetrics, uses: Iterable[FileUse]) -> Caveat:
    use = _best_example(uses)
    if use.location == "untracked":
        text = f"{use.server} never synced {use.path}, but wrote it in a way that the simulator cannot undo"
        return Caveat(UNTRACKED_WRITES, f"{text}, such as O_TMPFILE or a large mapping: sync it if it must be durable")
    text = f"{use.server} keeps data in {use.path}, which power failures and disk faults do not reach"
    return Caveat(DATA_OUTSIDE_DISK, f"{text}: keep it in {_directory_name(run)}")


def _flush_limit(server: str) -> Caveat:
    reason = "it changed a directory in a way that the simulator cannot undo, such as mknod or a rename from its parent"
    return Caveat(UNTRACKED_WRITES, f"{server} kept unsynced changes, because {reason}")


def _best_example(uses: Iterable[FileUse]) -> FileUse:
    return max(uses, key=lambda use: use.is_repeated)


def _directory_name(run: RunMetrics) -> str:
    """Return the term by which the user knows the simulated disk."""
    if may_share_volumes(run.system):
        return "a volume that only this server uses, or in the server's directory"
    has_fields = is_declared_store(run.system.database) and not has_verified_declaration(run.system)
    return "{directory}" if has_fields else "the server's working directory"
