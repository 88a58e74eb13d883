"""Describes single steps of an observed run: what a node received, what it changed, and what it sent."""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from math import isfinite
from typing import Final

from splitbrain.histories.event import Invocation
from splitbrain.support.lists import listed

from ..words import clipped, counted, duration
from .event_sentences import asks, begins, capitalized, invoked_operation, kind, noun, oddity, payload
from .services import content, file_phrases, is_control, is_packet, unsynced
from .state_changes import briefly, changes_of, describe, fields_of, in_words, lost_in_restart, place
from .steps import ABSENT, Call, Change, Step
from .story import Event, Scalar, StateChange
from .trace import Trace

FULL: Final = 130
"""Number of characters of a value in the text of an event."""

MOST_CHANGES: Final = 7
"""Number of state changes in the text of an event."""

MOST_CALLS: Final = 10
"""Number of functions that an event names."""

_CONNECTIONS: Final = {"Syn": "connects to", "Fin": "closes a connection with", "Rst": "resets a connection with"}

Variable = tuple[object, ...]


class Narrator:
    """Describes the steps of a trace. Changes that use words of the `violation` come first, then the rare ones.

    `check` is called before the work on each step, and may raise if there is no time left.
    """

    def __init__(self, trace: Trace, violation: str, check: Callable[[], None] = lambda: None) -> None:
        self.trace = trace
        self._check = check
        self._changes: dict[int, list[Change]] = {}
        self._words = _words(violation) - {"the", "and", "not", "has", "for", *trace.servers}
        self._clients = {step.node for step in trace.steps if step.kind == "invoke"}
        keys = {step.subject.key for step in trace.steps if isinstance(step.subject, Invocation)}
        words = set(re.findall(r"[\w/-]+", violation))
        self._keys = (words & keys) | set(re.findall(r'"([a-z]\w*)"', violation)) - set(trace.servers)
        self._other_keys = {key for key in keys if isinstance(key, str)} - self._keys if self._keys & keys else set()
        self.named_servers = words & set(trace.servers)
        self._frequency = Counter(
            variable(change) for step in trace.steps if step.kind not in ("start", "kill") for change in step.changes
        )
        self._is_layered = len(set(trace.groups.values())) > 2
        """Whether several groups of servers work together. Their nested nodes then only replicate each group."""

    def changes(self, step: Step) -> list[Change]:
        """The changes of a step in memory, the most relevant first. For a restart, they are what the server lost."""
        if step.position not in self._changes:
            self._check()
            self._changes[step.position] = self._sorted_changes(step)
        return self._changes[step.position]

    def _sorted_changes(self, step: Step) -> list[Change]:
        if step.kind == "kill" or not step.changes:
            return []
        if step.kind != "start":
            return sorted(changes_of(step), key=self._rank)
        killed = self.trace.before(step.node, step.position - 1)
        return sorted(lost_in_restart(killed, step), key=self._rank) if killed and killed.kind == "kill" else []

    def is_named(self, change: Change) -> bool:
        """Whether the violation uses a word of the place of this change."""
        return not self._is_routine(change) and bool(self._words & _words(place(change)))

    def names_key(self, step: Step) -> bool:
        """Whether the message or request of the step has a key that the violation names."""
        text = describe(step.subject) if self._keys else ""
        return any(f'"{key}"' in text for key in self._keys)

    def is_elsewhere(self, step: Step) -> bool:
        """Whether the step is about keys of the workload, but about none that the violation names."""
        if not self._other_keys:
            return False
        text = describe((step.subject, *(message for _, message in step.sends), *(one.path for one in step.changes)))
        return any(f'"{key}"' in text for key in self._other_keys) and not any(f'"{key}"' in text for key in self._keys)

    def brief(self, step: Step, *more: str) -> str:
        """The step in a short sentence, with its two most relevant changes. `more` are further verb phrases."""
        if isinstance(step.subject, Invocation):
            return listed([f"{step.node} {asks(invoked_operation(step.subject))}", *_raises(step)[-1:]])
        if step.kind in ("kill", "drop"):
            return self._loss(step, payload(step.subject, 60) or noun(step.subject))
        found = [each for each in self.changes(step) if each.after != step.role and not self._is_routine(each)]
        if step.kind == "start" and self.trace.has_programs:
            found = self._bearing(found)
        changes = [briefly(each) for each in [*filter(self.is_named, found)] or found][:2]
        answers = any(dst not in self.trace.servers for dst, _ in step.sends)
        if answers and _stored(step) and not step.synced and not self.trace.has_programs:
            changes.append("writes to disk without a sync")
        cause = begins(step, self.trace, full=step.kind == "deliver" and bool(oddity(step, self.trace)))
        return listed([f"{self._who(step)} {cause}", *self._new_role(step), *changes, *more, *_raises(step)[-1:]])

    def event(self, step: Step) -> Event:
        """The step with all its details."""
        changes = [] if self.trace.is_overheard else [*self.changes(step), *_stored(step)]
        is_message = step.kind in ("deliver", "drop")
        return Event(
            time=step.time,
            node=step.node,
            kind=step.kind,
            text=self.full(step),
            position=step.position,
            role=step.role,
            sender=step.src,
            message=kind(step.subject) if is_message else "",
            fields={name: _scalar(it) for name, it in fields_of(step.subject).items()} if is_message else {},
            changed=tuple(map(_state_change, changes[: 3 * MOST_CHANGES])),
            sent=tuple((kind(message), dst) for dst, message in step.sends),
            handler="".join(f"{call.file}:{call.entry} {call.function}" for call in step.calls[:1]),
            code=_code(step.calls),
        )

    def full(self, step: Step) -> str:
        """The step in a long sentence, with the contents of messages."""
        if step.kind in ("kill", "drop"):
            return self._loss(step, _message(step.subject))
        if isinstance(step.subject, Invocation):
            first = asks(invoked_operation(step.subject))
        elif self.trace.has_programs:
            first = begins(step, self.trace, limit=FULL)
        elif step.kind == "deliver":
            first = f"gets {_message(step.subject)} from {step.src}{oddity(step, self.trace)}"
        else:
            first = begins(step)
        if self.trace.is_overheard:
            return f"{step.node} {first}"
        changes = self.changes(step)
        own = [each for each in changes if not self._is_routine(each)]
        said = [in_words(each, FULL) for each in (own or changes)[:MOST_CHANGES]]
        if len(changes) > len(said):
            said.append(f"makes {counted(len(changes) - len(said), 'more change')}")
        is_ignored = step.kind == "deliver" and step.node in self.trace.servers and step.calls and not step.changes
        if is_ignored and not self.trace.has_programs:
            said.append("changes nothing")
        disk = file_phrases(step, FULL // 2) if self.trace.has_programs else _disk(step)
        parts = (*self._new_role(step), *said, *disk, *self._sends(step), *_raises(step))
        return "; ".join((f"{self._who(step)} {first}", *parts, *(["completes its operation"] * step.answers)))

    def _bearing(self, lost: Sequence[Change]) -> list[Change]:
        """What a service has lost in a restart, as far as that may bear on the answer.

        That is its data on the violation's keys. If it has lost none, it may be other state, such as a vote. Every
        restart forgets the connections, so what a service keeps by the name of a peer is left out.
        """
        on_keys = [each for each in lost if self.is_named(each) or any(_has_key(each, key) for key in self._keys)]
        peers = {*self.trace.servers, *self._clients}
        return on_keys or [each for each in lost if peers.isdisjoint(each.path) and each.before is not None]

    def _is_routine(self, change: Change) -> bool:
        is_elsewhere = any(isinstance(each, str) and each in self._other_keys for each in change.path[1:])
        return is_elsewhere or (self._is_layered and is_nested(change))

    def _loss(self, step: Step, message: str) -> str:
        if step.kind == "drop":
            return capitalized(f"{message} from {step.src} to {step.node} is lost")
        if files := [(change.file, change.before) for change in step.changes if change.file]:
            file, data = next((each for each in files if each[0].action != "create"), files[0])
            others = f", and {counted(len(files) - 1, 'other change')} of its files" * (len(files) > 1)
            return f"{unsynced(step.node, file, content(data, 50))}; it loses that{others}"
        lost = [place(change) for change in _stored(step)]
        return f"{step.node} is killed" + (
            f", and its disk loses the latest writes of {clipped(listed(lost), 60)}" if lost else ""
        )

    def _who(self, step: Step) -> str:
        """The node, with the role that it had before the step."""
        before = self.trace.before(step.node, step.position - 1)
        return step.node if before is None else self.trace.server(before)

    def _new_role(self, step: Step) -> list[str]:
        old = self.trace.role(step.node, step.position - 1)
        return [f"becomes {step.role}"] if step.role and old and old != step.role else []

    def _sends(self, step: Step) -> Iterator[str]:
        receivers: dict[str, list[str]] = {}
        is_synced = step.synced or self.trace.has_programs
        for dst, message in step.sends:
            if is_control(message):
                if (verb := _CONNECTIONS.get(kind(message))) is not None:
                    yield f"{verb} {dst}"
                continue
            fates = self.trace.fates(step, dst, message)
            lost = bool(fates) and all(fate.kind == "drop" for fate in fates)
            waited = fates[0].sent - step.time if fates else 0
            remark = " (lost)" if lost else f" (after {duration(waited)})" if waited and not is_synced else ""
            receivers.setdefault(_message(message), []).append(dst + remark)
        yield from (f"sends {message} to {listed(nodes)}" for message, nodes in list(receivers.items())[:4])
        if len(receivers) > 4:
            yield f"sends {len(receivers) - 4} more messages"

    def _rank(self, change: Change) -> tuple[bool, bool, bool, int]:
        return not self.is_named(change), is_nested(change), _is_time(change), self._frequency[variable(change)]


def variable(change: Change) -> Variable:
    """The variable that a change belongs to: the names at the start of its path, without keys such as `s1` or 7."""
    return (*change.path[:1], *(each for each in change.path[1:2] if isinstance(each, str) and _is_name(each)))


def is_nested(change: Change) -> bool:
    """Whether the change is in a nested node, such as the consensus layer under a store."""
    return bool(change.path) and "/" in str(change.path[0])


def _has_key(change: Change, key: str) -> bool:
    return key in change.path or f'"{key}"' in describe(change.before)


def _is_name(text: str) -> bool:
    return len(text) > 2 and text.replace("_", "").isalpha()


def _is_time(change: Change) -> bool:
    return any(type(each) is int and abs(each) > 1_000_000 for each in (change.before, change.after))


def _words(text: str) -> set[str]:
    """The words of a text, cut to four letters so that `vote` matches `voted`."""
    return {word[:4] for word in re.findall(r"[a-z][a-z0-9]*", text.lower()) if len(word) != 2 and word != "a"}


def _message(message: object) -> str:
    if is_packet(message):
        return payload(message, FULL) or noun(message)
    return clipped(kind(message) + describe(message).removesuffix("()"), FULL + 50)


def _raises(step: Step) -> list[str]:
    return [f"raises {error}" for error in step.errors[-2:]]


def _code(calls: Sequence[Call]) -> str:
    """The lines that ran: `store.py: serve 31-34, exchange 40 43-47`. Of too many, functions of one line go first.

    A file is named without its folder if the file before it is in the same folder.
    """
    shown = calls if len(calls) <= MOST_CALLS else [each for each in calls if each.lines[0][0] < each.lines[-1][1]]
    files: dict[str, list[str]] = {}
    for call in shown[: 2 * MOST_CALLS]:
        lines = " ".join(f"{first}-{last}" if first < last else f"{first}" for first, last in call.lines)
        files.setdefault(call.file, []).append(f"{call.function} {lines}")
    more = "; …" if len(shown) > 2 * MOST_CALLS else ""
    folders = ["", *(file[: file.rfind("/") + 1] for file in files)]
    names = (file.removeprefix(folders[n]) if folders[n] == folders[n + 1] else file for n, file in enumerate(files))
    return "; ".join(f"{name}: {', '.join(ran)}" for name, ran in zip(names, files.values(), strict=True)) + more


def _stored(step: Step) -> Sequence[Change]:
    return [change for change in step.changes if change.stored]


def _disk(step: Step) -> Iterator[str]:
    late = [each for each in _stored(step) if each.path[0] in step.after_sync]
    if written := [each for each in _stored(step) if each not in late]:
        yield f"writes to disk ({_writes(written)}) {'and syncs' if step.synced else 'without a sync'}"
    elif step.synced:
        yield "syncs its disk"
    if late:
        yield f"writes to disk ({_writes(late)}) only after the sync"


def _writes(changes: Sequence[Change]) -> str:
    places = (f"{place(each)} {'+=' if each.added else '='} {clipped(describe(each.after), 40)}" for each in changes)
    return clipped(", ".join(places), FULL)


def _state_change(change: Change) -> StateChange:
    if change.file is not None:
        data = change.after if isinstance(change.after, bytes) else change.file.action
        return StateChange(change.file.name, None, _scalar(data), added=False, on_disk=True)
    before = None if change.added else _scalar(change.before)
    return StateChange(place(change), before, _scalar(change.after), added=change.added, on_disk=change.stored)


def _scalar(thing: object) -> Scalar:
    """The value itself if JSON has it, else its description."""
    if thing is None or thing is ABSENT:
        return None
    if type(thing) is bool or type(thing) is int or (type(thing) is float and isfinite(thing)):
        return thing
    return thing if type(thing) is str and f'"{thing}"' == describe(thing) else clipped(describe(thing), 200)
