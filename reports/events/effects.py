"""Describes what an event did, for the part of a trace row after `⇒`:

    c0 → s1: Put x value=2 ⇒ x: 1 → 2; stores log, no sync; sends Reply

A handler may change dozens of variables, so this module picks the effects that bear on the failure. For a wrong
response, these are the changes of the counterexample's keys (`context.keys`) and the responses. For a crash, a broken
invariant or a liveness failure (`context.is_about_state`), other variables and messages to peers matter too.

In a `Change`, `before` is UNSET for a new field, and `after` for a deleted one.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from msgspec import UNSET

from ..formatting.text import pluralize, truncate_text
from .conditions import Condition, conditions_of
from .message_fields import is_short, message_fields
from .row_context import RowContext
from .schema import AFTER_SYNC, COMPLETES, Change, Event, FileCall, Json, Send
from .state import field_changes
from .values import compact, has_key, is_key, path_text

MAX_VALUE_CHARS: Final = 32
MAX_CHANGE_CHARS: Final = 38
MAX_RESPONSE_CHARS: Final = 120
MAX_LISTED: Final = 3
"""The maximum number of changes, files, message types or fields in one list."""


class Effects(NamedTuple):
    """The table of key events shows the `main` effects. The viewer has room for the `others` too."""

    main: tuple[str, ...] = ()
    others: tuple[str, ...] = ()


def effects_of(event: Event, context: RowContext) -> Effects:
    """Return the effects, such as `backup → primary`, `x: 1 → 2`, `stores vote, no sync` and `sends Reply`."""
    main = [_exception(error, context) for error in event.errors[-1:]]
    if COMPLETES in event.details:  # A client's handler.
        return Effects((*main, "completes the operation"))
    if event.kind == "invoke":
        return Effects((*main, *_peer_messages(event, context)) if context.is_about_state else tuple(main))

    # For any failure: a new role, the first change of a key, and disk writes that a kill could lose.
    if event.previous_role is not None and event.kind not in ("role", "kill", "start"):
        main.append(role_change(event))
    key_changes, other_changes = _memory_changes(event, context)
    main += key_changes[:1]
    disk = list(_disk_effects(event, context))
    if shows_disk(event, context):
        main += disk

    # Add other changes and peer messages if the failure is about state, or if the row would otherwise be empty.
    responses = _responses(event, context)
    peer_messages = _peer_messages(event, context)
    if context.is_about_state:
        main += other_changes[:MAX_LISTED] + peer_messages
    elif not main and not responses:
        main += other_changes[:1] + peer_messages
    main += responses
    others = [*key_changes[:MAX_LISTED], *other_changes[:MAX_LISTED], *disk, *peer_messages]
    main = main or list(others)

    # For a handler without a visible effect, show the conditions that explain this.
    changes_state = bool(key_changes or other_changes) or any(change.is_on_disk for change in event.changes)
    is_traced_handler = context.has_state and bool(event.code) and not event.errors
    if is_traced_handler and event.kind in ("deliver", "timer"):
        if not main and event.changes:
            main = [f"sets {_listed([path_text(change.path) for change in event.changes])}"]
        elif not main:
            main = ["no change", *(condition.text for condition in _deciding_conditions(event, context))]
        elif context.is_stall and event.kind == "deliver" and not changes_state:
            main += _response_reason(event, context)  # In a liveness failure, show why it made no progress.
    return Effects(tuple(main), tuple(effect for effect in others if effect not in main))


def shows_disk(event: Event, context: RowContext) -> bool:
    """Return whether the event's disk changes can matter, because it is a restart or a kill follows it."""
    has_disk_changes = bool(event.files) or any(change.is_on_disk for change in event.changes)
    return has_disk_changes and (event.id <= context.last_kill or event.kind in ("kill", "start"))


def ordered_changes(event: Event, keys: Sequence[str]) -> list[Change]:
    """Return an event's changes, field by field. Those of the `keys` come first. Otherwise, memory precedes disk."""
    return _by_relevance([field for change in event.changes for field in field_changes(change)], keys)


def file_text(file: FileCall) -> str:
    """Format a file system call without its data, as in `write log, 20 bytes at offset 160`."""
    lost = "lost " if file.lost else ""
    interrupted = "interrupted " if file.interrupted else ""
    call = f"{lost}{interrupted}{file.call} {file.path}".strip()
    if file.new_path:
        return f"{call} → {file.new_path}"
    if file.size is None:
        return call
    if file.call != "write":
        return f"{call} to {pluralize(file.size, 'byte')}"
    return f"{call}, {pluralize(file.size, 'byte')}" + ("" if file.offset is None else f" at offset {file.offset:,}")


def role_change(event: Event) -> str:
    role = event.role or "no role"
    return f"{event.previous_role} → {role}" if event.previous_role else role


def _exception(error: str, context: RowContext) -> str:
    """The verdict has the exception that ended the run, so its row does not repeat it."""
    return "raises an exception" if error == context.fatal_error else f"raises {error}"


def _memory_changes(event: Event, context: RowContext) -> tuple[list[str], list[str]]:
    """Return the changes of the counterexample's keys, and all other changes apart from timestamps."""
    changes: list[Change] = []
    for change in event.changes:
        if change.is_on_disk or event.is_first_start:
            continue
        fields = list(field_changes(change))
        is_about_key = any(is_key(field.path[-1], context.keys) for field in fields)
        is_small = change.after is UNSET or compact(change.after, MAX_VALUE_CHARS)
        # Show a short record as one change, unless one of its fields is a key. `compact` is None for a long value.
        changes += [change] if len(fields) > 1 and is_small and not is_about_key else fields

    # Keep every change of a key, but only the most relevant change of each other variable.
    key_texts: list[str] = []
    by_variable: dict[tuple[str, ...], Change] = {}
    for change in _by_relevance(changes, context.keys):
        if any(is_key(segment, context.keys) for segment in change.path[1:]):
            key = change.path[-1].removeprefix(".")
            # If one variable holds all keys, show `x` instead of `store.data.x`.
            is_data = key in context.keys and change.path[:-1] == context.data_path
            key_texts.append(_change_text(key if is_data else path_text(change.path), change, 2 * MAX_CHANGE_CHARS))
        elif not context.is_timestamp(change.after, event):
            by_variable.setdefault(change.variable, change)
    others = list(by_variable.values())[:MAX_LISTED]
    return key_texts, [_change_text(path_text(change.path), change, MAX_CHANGE_CHARS) for change in others]


def _by_relevance(changes: list[Change], keys: Sequence[str]) -> list[Change]:
    def order(change: Change) -> tuple[bool, ...]:
        """Each true flag moves a change towards the end. The first flag weighs most."""
        path_lacks_key = not has_key(change.path, keys)
        value_lacks_key = not (has_key(change.before, keys) or has_key(change.after, keys))
        stays_empty = _is_empty(change.before) and _is_empty(change.after)
        return path_lacks_key, change.is_on_disk, change.is_in_subnode, value_lacks_key, stays_empty

    return sorted(changes, key=order) if len(changes) > 1 else changes


def _is_empty(value: Json) -> bool:
    return value in (UNSET, None, [], {})


def _change_text(name: str, change: Change, limit: int) -> str:
    """Describe a change with whole values. To stay within the limit, omit the old value, and then the new one."""
    room = max(limit - len(name), limit // 4)
    if change.appended is not UNSET:
        added = compact(change.appended, room)
        return f"{name} += {added}" if added else f"appends to {name}"
    before, after = compact(change.before, room), compact(change.after, room)
    if before and after and change.before is not UNSET and len(f": {before} → {after}") <= room:
        return f"{name}: {before} → {after}"
    if change.after is UNSET:
        return f"removes {name}"
    return f"{name} = {after}" if after else f"sets {name}"


def _disk_effects(event: Event, context: RowContext) -> Iterator[str]:
    if event.kind == "file":  # The call is the event itself.
        return
    if event.files:
        files = sorted(event.files, key=lambda file: file.call == "create")  # Creations are omitted first.
        yield from map(file_text, files[:MAX_LISTED])
        if event.synced:
            yield "syncs"
        return
    changes = _by_relevance([change for change in event.changes if change.is_on_disk], context.keys)
    # A path of length 2, such as ("disk", ".log"), is a whole storage key.
    if event.kind == "kill":  # A kill reverts unsynced changes, so a key that reappears had been deleted.
        lost_deletions = [
            f"deletion of {_storage_key(change)}"
            for change in changes
            if change.before is UNSET and len(change.path) == 2
        ]
        lost_writes = [_storage_key(change) for change in changes if change.before is not UNSET or len(change.path) > 2]
        if changes:
            yield f"loses unsynced {_listed(lost_writes + lost_deletions)}"
        return
    deleted = [_storage_key(change) for change in changes if change.after is UNSET and len(change.path) == 2]
    stored = [_storage_key(change) for change in changes if _storage_key(change) not in deleted]
    if stored:
        yield f"stores {_listed(stored)}, {'syncs' if event.synced else 'no sync'}"
    elif event.synced:
        yield "syncs"
    if AFTER_SYNC in event.details:
        yield f"writes {event.details[AFTER_SYNC]} after the sync"
    if deleted:
        yield f"deletes {_listed(deleted)} from disk"


def _storage_key(change: Change) -> str:
    """Return the storage key of a disk change."""
    return "".join(change.path[1:2]).strip('.["]')


def _listed(names: Sequence[str]) -> str:
    distinct = list(dict.fromkeys(names))
    omitted = len(distinct) - MAX_LISTED
    return ", ".join(distinct[:MAX_LISTED]) + (f" and {omitted} more" if omitted > 0 else "")


def _is_response(send: Send, context: RowContext) -> bool:
    """Return whether a message goes to a client, or belongs to a known protocol such as SQL (`is_decoded`)."""
    return send.message.is_decoded or send.to in context.clients


def _responses(event: Event, context: RowContext) -> list[str]:
    """If a key event responds to several clients, omit the responses that are unrelated to the failure."""
    if event.kind == "send":
        return []
    sends = [send for send in event.sends if _is_response(send, context)]
    receivers = {send.to for send in sends}
    if len(receivers) <= 1:
        return list(dict.fromkeys(_send_text(send, event, context) for send in sends))
    related = (send for send in sends if not context.is_bystander(event, send.to))
    responses = dict.fromkeys(f"{_send_text(send, event, context)} to {send.to}" for send in related)
    return list(responses) or [f"responds to {len(receivers)} clients"]


def _peer_messages(event: Event, context: RowContext) -> list[str]:
    sends = [send for send in event.sends if not _is_response(send, context)]
    if event.kind == "send" or not sends:
        return []
    if len(sends) == 1 and not event.changes and event.node not in context.clients:
        return [_send_text(sends[0], event, context)]
    return [f"sends {_listed([send.message.type for send in sends])}"]


def _send_text(send: Send, event: Event, context: RowContext) -> str:
    message = send.message
    data = truncate_text(message.data, MAX_RESPONSE_CHARS)
    if message.is_decoded and not message.fields:
        return data
    fields = message_fields(message, event.node, send.to, event, context)
    short_fields = [field for field in fields if is_short(field)]
    if not short_fields and fields and len(fields[0]) <= MAX_CHANGE_CHARS:
        short_fields = fields[:1]
    return " ".join(filter(None, ("sends", message.type, *short_fields, data)))


def _response_reason(event: Event, context: RowContext) -> list[str]:
    """Return the condition that explains why a handler only sent messages, such as the guard of a refusal.

    Between servers, most such messages are healthy heartbeats, so only a branch that was taken is quoted.
    """
    if event.sender in context.clients:
        return [condition.text for condition in _deciding_conditions(event, context)[-1:]]
    return [condition.text for condition in _deciding_conditions(event, context, max_depth=1) if condition.was_true][:1]


def _deciding_conditions(event: Event, context: RowContext, max_depth: float = math.inf) -> list[Condition]:
    """Return the last condition of the handler, and that of the last function that it called.

    For a handler that made no progress, such as one that returns `if not self.synced`, they are usually the reason.
    """
    calls = (call for call in event.code if call.depth <= max_depth)
    by_call = (list(conditions_of(call, context.functions[call.function])) for call in calls)
    last_conditions = [conditions[-1] for conditions in by_call if conditions]
    return list(dict.fromkeys(last_conditions[:1] + last_conditions[-1:]))
