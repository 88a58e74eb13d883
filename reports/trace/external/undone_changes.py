"""Finds the directory change whose loss may explain a failure:

    n1       rename wal.tmp → wal
    n1 → c0  write z = 101: ok
    nemesis  power failure n1 n2 n3
    Directory not synced: the power failure undid `rename wal.tmp → wal` on n1, n2, n3

A correct server loses such changes too, for example just before its sync of the directory. So a change is named only
if the failure is tied to it: by the missed value, or by a power failure that is required or that preceded a crash.
"""

import posixpath
from collections.abc import Iterator
from dataclasses import dataclass

from splitbrain.nemesis.loss import DirectoryChange, Loss

from ...events.schema import ESSENTIAL, KeyEventReason
from ...formatting.text import sanitize_text
from ...model.record import Crash
from ...traffic.observations import FileCall
from . import refs
from .faults import InjectedFault
from .observed import ExternalTimeline
from .refs import Selected


@dataclass(frozen=True)
class UndoneChange:
    """A `change` that the power failure `fault` undid. `call` made it, and is None if it was not recorded."""

    fault: InjectedFault
    change: DirectoryChange
    call: FileCall | None

    @property
    def description(self) -> str:
        servers = dict.fromkeys(loss.server for loss in self.fault.losses if loss.undone == self.change)
        change = sanitize_text(str(self.change), 200)
        return f"the power failure undid `{change}` on {', '.join(servers)}"

    def selected(self) -> Selected:
        yield self.fault.ref, KeyEventReason("undid a directory change", ESSENTIAL)
        if self.call is not None:
            yield refs.file_call(self.call), KeyEventReason("undone by the power failure", ESSENTIAL)


def undone_change(observed: ExternalTimeline, fault: InjectedFault, loss: Loss, since: int = 0) -> UndoneChange | None:
    """Find the call behind a loss. If the server repeated it, take the first one from `since` on, or else the last."""
    change = loss.undone
    if change is None:
        return None
    calls = [
        call
        for call in _calls(observed, loss.server, fault)
        if (call.call, call.path, call.new_path) == (change.call, change.path, change.new_path) and not call.is_stopped
    ]
    later = [call for call in calls if since and call.time >= since]
    return UndoneChange(fault, change, next(iter(later or calls[-1:]), None))


def suspect_change(observed: ExternalTimeline) -> UndoneChange | None:
    """Return an undone rename, or else a removal, of the last power failure that the failure is tied to.

    A file whose creation was undone is usually temporary, so only its content can make it a suspect.
    """
    for fault in reversed(observed.effective_faults(observed.failed_at)):
        changes = (undone_change(observed, fault, loss) for loss in _suspect_losses(observed, fault))
        unsynced = [undone for undone in changes if undone and has_continued_without_sync(observed, undone)]
        if unsynced:
            return min(unsynced, key=lambda undone: undone.change.call != "rename")
    return None


def has_continued_without_sync(observed: ExternalTimeline, undone: UndoneChange) -> bool:
    """Return whether the server did something else after a rename or removal, instead of syncing the directory."""
    call, fault = undone.call, undone.fault
    if call is None or call.call == "create":
        return False
    following = next((later for later in _calls(observed, call.server, fault) if later.number > call.number), None)
    if following is None:
        return any(
            sent.src == call.server and call.time <= sent.sent < fault.start for sent in observed.traffic.transfers
        )
    directory = posixpath.dirname(call.new_path or call.path) or "."
    return following.call != "sync" or following.path not in (directory, "")  # The path "" stands for all files.


def _suspect_losses(observed: ExternalTimeline, fault: InjectedFault) -> Iterator[Loss]:
    source = observed.failure and observed.failure.source
    crashed = (source.node or source.server) if isinstance(source, Crash) else ""
    is_required = observed.is_minimal or fault.is_localized
    return (loss for loss in fault.losses if loss.server == crashed or (is_required and not crashed))


def _calls(observed: ExternalTimeline, server: str, fault: InjectedFault) -> Iterator[FileCall]:
    return (call for call in observed.traffic.file_calls if call.server == server and call.time <= fault.start)
