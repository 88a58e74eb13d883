"""Identifies locks whose names were recorded as operation values instead of keys.

A value is not always a lock name. It can also be a request id, or an id for one period of holding the lock.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from operator import itemgetter

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.advice import spelled

from .model import Adapted, Model
from .try_lock import with_rejections_failed
from .values import canonical

NOTE = "the values of acquire and release were interpreted as the names of {} locks; for one lock, use {}:single"
HOLDER_RELEASES = "only its holder releases it"
"""The assumption of the models that track a lock's holder."""
AMBIGUOUS_NAMES_REASON = (
    "no two clients request the same lock, so the values may instead name concurrent holders of a single lock: "
    "pass {}, or {} if they name locks"
)


def by_name(model: Model, history: History) -> Adapted:
    """Adapt the history, interpreting values as lock names where they look like names."""
    return Adapted(model, *with_names_as_keys(history, model.name))


def with_names_as_keys(history: History, model_name: str) -> tuple[History, tuple[str, ...]]:
    """Use the operation values as keys, if the history has none and they look like lock names. Also return notes."""
    history, notes = with_rejections_failed(history)
    if any(operation.key is not None for operation in history.operations):
        return history, notes
    named = list(_keyed_by_value(history.operations))
    if not are_names(named):
        return history, notes
    count = len({canonical(each.key) for each in named})
    if count > 1:
        notes = (*notes, NOTE.format(count, model_name))
    history = history.with_operations(named)
    if _may_name_holders(history):
        # With `unjudged` set, the history can still fail, but cannot be reported as valid.
        reason = AMBIGUOUS_NAMES_REASON.format(spelled("model", f"{model_name}:single"), spelled("fields", "key=FIELD"))
        history = history.with_source(unjudged=reason)
    return history, notes


def single(model: Model, history: History) -> Adapted:
    """Adapt the history without interpreting values as lock names."""
    return Adapted(model, *with_rejections_failed(history))


def unknown_holders_reason(history: History, *, is_reentrant: bool = False) -> str:
    """Return why releases or repeated acquires cannot be matched to a holder, or ""."""
    needs_holders = is_reentrant or any(f == "release" for f, _ in history.counts)
    if not history.labels.anonymous or not needs_holders:
        return ""
    advice = f"pass {spelled('fields', 'client=NAME')}, or {spelled('model', 'mutex:anybody')}"
    return f"without clients, the lock's holders are unknown: {advice}"


def _may_name_holders(history: History) -> bool:
    """Whether each name belongs to one client, and two names were held at once. One lock would not allow that."""
    # A client gets a new process number after a timeout, so compare clients instead of processes.
    client_of = dict(history.labels.clients)
    clients = {(canonical(operation.key), client_of.get(operation.process, operation.process)) for operation in history}
    is_one_to_one = len(clients) == len(dict(clients)) == len({client for _, client in clients})
    if not is_one_to_one:
        return False
    # A lock is certainly held from the return of its acquire to the call of its release.
    acquires = [(each.return_ or 0, True, each.key) for each in history if each.f == "acquire" and each.outcome == "ok"]
    releases = [(each.call, False, each.key) for each in history if each.f == "release" and each.outcome != "fail"]
    held: set[Value] = set()
    for _, is_acquire, name in sorted(acquires + releases, key=itemgetter(0)):
        if is_acquire:
            held.add(name)
        else:
            held.discard(name)
        if len(held) > 1:
            return True
    return False


def _keyed_by_value(operations: Sequence[Operation]) -> Iterator[Operation]:
    """Yield the operations with their values as keys. A release without a value uses its process's last acquire."""
    last: dict[int, Value] = {}
    for operation in operations:
        name = operation.input
        if operation.f == "acquire":
            last[operation.process] = name
        elif name is None:
            name = last.get(operation.process)
        yield replace(operation, key=name, input=None)


def are_names(operations: Sequence[Operation]) -> bool:
    """Return whether the keys look like lock names.

    They must be strings or integers, and each released key must also be acquired. A key that is acquired twice is a
    name. Without one, there must be a release, and no process may acquire twice: clients compete for the same locks, so
    a new key for each acquire suggests an id.
    """
    acquires = [operation for operation in operations if operation.f == "acquire"]
    acquired = Counter(canonical(acquire.key) for acquire in acquires)
    released = {canonical(operation.key) for operation in operations if operation.f == "release"}
    if (
        not acquires
        or any(not isinstance(operation.key, str | int) for operation in operations)
        or not released <= acquired.keys()
    ):
        return False
    if max(acquired.values()) > 1:
        return True
    return bool(released) and len({acquire.process for acquire in acquires}) == len(acquires)
