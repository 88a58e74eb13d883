"""Selects the key events that show how a server reached its state: changes in memory, and losses on disk."""

from itertools import islice

from ..events.schema import CONTEXT, IMPORTANT, RELEVANT, Event
from ..events.values import has_key
from .index import has_content
from .selection import RECENT_COUNT, Selection, behavior_of, is_missed, last_of_each


def select_writers(selection: Selection, server: str, rank: int) -> None:
    """Select the server's last changes of the key or its shard, with their causes and dropped messages."""
    handler = selection.handler if selection.is_responder(server) else None
    last_id = selection.last_id if handler is None else handler.id
    latest_first = [event for event in reversed(selection.index.at(server, 0, last_id)) if not event.is_first_start]
    writers = (event for event in latest_first if any(map(selection.changes_key, event.changes)))
    latest_rank = rank if handler is None else rank - 1
    for age, writer in enumerate(islice(writers, RECENT_COUNT)):
        selection.add([writer], latest_rank + min(age, 1), "changed the key or its container")
        _select_context(selection, writer, rank + age)
    removals = (event for event in latest_first if any(map(selection.removes_key, event.changes)))
    selection.add(islice(removals, 1), rank + 1, "removed data that names the key")


def select_last_changes(selection: Selection, server: str) -> None:
    """Select the last change of each field. A subnode, such as a replicated log, counts as one field."""
    last: dict[object, Event] = {}
    for event in selection.index.at(server, 0, selection.last_id):
        if event.is_first_start:
            continue
        for change in event.changes:
            if not change.is_on_disk:
                subnode, slash, _ = change.path[1].rpartition("/")  # A subnode's variable looks like `log/votes`.
                last[subnode if slash else change.variable] = event
    is_stall = selection.focus.stalled_since is not None
    for event in last_of_each(sorted(last.values(), key=lambda event: event.id), behavior_of)[-2 * RECENT_COUNT :]:
        # These changes matter most if neither a key nor a stall guides the selection.
        is_informative = not is_stall and not selection.focus.keys and (event.kind != "timer" or len(event.changes) > 1)
        selection.add([event], RELEVANT if is_informative else CONTEXT, "last change of a field")
        if is_stall:
            _select_context(selection, event, RELEVANT)


def select_disk_losses(selection: Selection, server: str) -> None:
    """Select the last kill that lost writes, the last write that it lost, and the last deletions from the disk."""
    events = selection.index.at(server, 0, selection.last_id)
    kills = [event for event in events if event.kind == "kill"]
    if lossy_kills := [kill for kill in kills if kill.changes or kill.files]:  # A kill's changes are its losses.
        kill = lossy_kills[-1]
        lost_paths = {change.path for change in kill.changes}
        writes = [
            event
            for event in events
            if event.id < kill.id and any(disk_change.path in lost_paths for disk_change in event.changes)
        ]
        unsynced = [event for event in writes if not event.synced and has_key(event.changes, selection.focus.keys)]
        selection.add([kill, *(unsynced or writes)[-1:]], IMPORTANT, "write that a kill lost")

    # The last kill, and data that the server itself deleted: up to its restart, or at any time with a file call.
    if kills:
        restarts = [event for event in events if event.kind == "start" and event.id > kills[-1].id]
        selection.add([kills[-1], *restarts], CONTEXT, "last kill of an involved server")
        restart_id = restarts[-1].id if restarts else selection.last_id
        deletions = [event for event in events if event.kind != "kill" and _deletes_from_disk(event)]
        deletions = [event for event in deletions if event.id <= restart_id or event.files]
        for event in deletions[-2:]:
            may_have_key = event.files or any(map(selection.removes_key, event.changes))
            selection.add([event], IMPORTANT if may_have_key else CONTEXT, "deleted or replaced data on disk")


def _select_context(selection: Selection, event: Event, rank: int) -> None:
    """Select an event's causes, and its messages that were dropped or had no effect."""
    causes = (cause for cause in islice(selection.index.causes(event), 2) if cause.node in selection.index.servers)
    causes = (cause for cause in causes if cause.message is None or has_content(cause))
    selection.add(causes, rank + 2, "caused a change")
    missed = [receipt for receipt in selection.index.receipts(event) if has_content(receipt) and is_missed(receipt)]
    missed = [receipt for receipt in missed if receipt.node in selection.index.servers or receipt.kind == "drop"]
    on_key = [receipt for receipt in missed if has_key(receipt.message, selection.focus.keys)]
    reason = "message of a selected change, dropped or without effect"
    selection.add(last_of_each(on_key, behavior_of), rank, reason)
    selection.add(last_of_each(on_key or missed, behavior_of), max(rank, RELEVANT), reason)


def _deletes_from_disk(event: Event) -> bool:
    has_deletion = any(change.is_on_disk and change.action == "delete" for change in event.changes)
    return has_deletion or any(file.call in ("truncate", "rename", "remove") for file in event.files)
