"""Finds the directory change whose loss may explain a failure:

    n1       rename wal.tmp → wal
    n1 → c0  write z = 101: ok
    nemesis  power failure n1 n2 n3
    Directory not synced: the power failure undid `rename wal.tmp → wal` on n1, n2, n3

A correct server loses such changes too, for example just before its sync of the directory. So a change is named only
if the server relied on it, and the failure is tied to it: by the missed value, or by a power failure that is required
or that preceded a crash.
"""

import posixpath
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from msgspec.structs import astuple

from splitbrain.nemesis.loss import DirectoryChange, Loss
from splitbrain.support.units import MILLISECOND

from ...events.schema import ESSENTIAL, KeyEventReason
from ...formatting.text import sanitize_text
from ...model.record import Crash
from ...traffic.observations import FileCall
from . import refs
from .faults import InjectedFault
from .observed import ExternalTimeline
from .refs import Selected

AGE_PRECISION_NS: Final = MILLISECOND


@dataclass(frozen=True)
class UndoneChange:
    """A `change` that the power failure `fault` undid, and the `call` that made it.

    It `was_relied_on` if it is a rename or removal after which the server went on without a directory sync.
    """

    fault: InjectedFault
    change: DirectoryChange
    call: FileCall
    was_relied_on: bool

    @property
    def description(self) -> str:
        servers = dict.fromkeys(loss.server for loss in self.fault.losses if loss.undone == self.change)
        change = sanitize_text(str(self.change), 200)
        return f"the power failure undid `{change}` on {', '.join(servers)}"

    def selected(self) -> Selected:
        yield self.fault.ref, KeyEventReason("undid a directory change", ESSENTIAL)
        yield refs.file_call(self.call), KeyEventReason("undone by the power failure", ESSENTIAL)


class UndoneChanges:
    """Finds the calls behind the losses of one fault."""

    def __init__(self, observed: ExternalTimeline, fault: InjectedFault) -> None:
        self._traffic = observed.traffic
        self._fault = fault

    def of(self, loss: Loss, since: int | None = None) -> UndoneChange | None:
        """If the server repeated the call, take the first lost one from `since` on, or else the last one."""
        if loss.undone is None:
            return None
        oldest = 0 if loss.age is None else self._fault.start - loss.age - AGE_PRECISION_NS
        unsynced = self._unsynced.get((loss.server, *astuple(loss.undone)), [])
        later = (each for each in reversed(unsynced) if since is not None and each[0].time >= max(since, oldest))
        if found := next(later, None) or next(iter(unsynced), None):
            return UndoneChange(self._fault, loss.undone, *found)
        return None

    @cached_property
    def _unsynced(self) -> dict[tuple[str, ...], list[tuple[FileCall, bool]]]:
        """The calls that no completed sync covered, by server and change, the latest first.

        Each comes with whether its server relied on it.
        """
        start = self._fault.start
        last_sends = {transfer.src: transfer.sent for transfer in self._traffic.transfers if transfer.sent < start}
        has_later_calls = set[str]()
        # The servers and paths of the later syncs. The path "" stands for all files.
        begun, completed = set[tuple[str, str]](), set[tuple[str, str]]()
        unsynced: defaultdict[tuple[str, ...], list[tuple[FileCall, bool]]] = defaultdict(list)
        for call in reversed([call for call in self._traffic.file_calls if call.time <= start]):
            if call.call == "sync":
                begun.add((call.server, call.path))
                if not (call.is_stopped or call.is_cut_short):
                    completed.add((call.server, call.path))
            elif call.call in ("create", "rename", "remove") and not call.is_stopped:
                covering = {(call.server, posixpath.dirname(call.new_path or call.path) or "."), (call.server, "")}
                has_continued = call.server in has_later_calls or call.time <= last_sends.get(call.server, -1)
                was_relied_on = call.call != "create" and has_continued and covering.isdisjoint(begun)
                if covering.isdisjoint(completed):
                    unsynced[call.server, call.call, call.path, call.new_path].append((call, was_relied_on))
            has_later_calls.add(call.server)
        return unsynced


def suspect_change(observed: ExternalTimeline) -> UndoneChange | None:
    """Return an undone rename, or else a removal, of the last power failure that the failure is tied to.

    A file whose creation was undone is usually temporary, so only its content can make it a suspect.
    """
    for fault in reversed(observed.effective_faults(observed.failed_at)):
        changes = map(UndoneChanges(observed, fault).of, _suspect_losses(observed, fault))
        if relied_on := [undone for undone in changes if undone and undone.was_relied_on]:
            return min(relied_on, key=lambda undone: undone.change.call != "rename")
    return None


def _suspect_losses(observed: ExternalTimeline, fault: InjectedFault) -> Iterator[Loss]:
    """Omit the servers that also lost data, which explains a failure at least as well."""
    source = observed.failure and observed.failure.source
    if isinstance(source, Crash):
        suspects = {source.node or source.server}
    else:
        suspects = set(fault.targets) if observed.is_minimal or fault.is_localized else set()
    suspects -= {loss.server for loss in fault.losses if loss.undone is None}
    return (loss for loss in fault.losses if loss.server in suspects)
