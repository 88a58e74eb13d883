"""Finds a lock that was never freed, and the uses of a lock that leave its holders uncertain."""

import asyncio
import threading
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.models.values import on_key
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .call_log import Call, Return
from .exceptions import is_timeout
from .specification import declares_error, is_among, standard_name
from .translation import Translation, is_handle

_WITHOUT_OWNER: Final = (threading.Semaphore, asyncio.Semaphore, type(threading.Lock()), asyncio.Lock)


def with_standard_handovers(translation: Translation, target: object) -> Translation:
    """Let any caller release a standard lock or semaphore, as their documentation does."""
    if isinstance(target, _WITHOUT_OWNER) and (model := handover_model(translation)):
        return Translation(translation.log, replace(translation.specification, model=model), translation.snapshots)
    return translation


def handover_model(translation: Translation) -> Model | None:
    """Return the model's `anybody` variant, if it has one and a process released a lock that it did not hold."""
    specification = translation.specification
    kind, options = specification.model_kind, specification.model_options
    if specification.own_model or kind not in ("mutex", "semaphore") or "anybody" in options:
        return None
    held = Counter[tuple[Value, int]]()
    for operation in translation.history():
        if operation.outcome == "ok":
            held[operation.key, operation.process] += 1 if operation.f == "acquire" else -1
            if held[operation.key, operation.process] < 0:
                return by_name(f"{kind}:{','.join((*options, 'anybody'))}")
    return None


def leaked_locks(translation: Translation, history: History) -> Iterator[str]:
    """Yield a summary for each lock that has stayed unavailable after its release.

    The models allow any acquire to fail. But here one gave up on a free lock while no other call was running, and no
    later acquire shows that this was temporary.
    """
    operations = dict(zip(translation.arguments, history, strict=True))
    held = Counter[Value]()  # the upper bound of each lock's holders
    released = set[Value]()
    refusals: dict[Value, tuple[Call, int]] = {}  # each with the number of holders at that time
    for end, was_alone in _returns(translation):
        if (operation := operations.get(end.call)) is None:
            continue
        key = operation.key
        if operation.f == "release" and operation.outcome == "ok":
            held[key] -= 1
            released.add(key)
        elif operation.f == "acquire" and operation.outcome != "fail":
            held[key] += 1
            if key in refusals and held[key] > refusals[key][1]:
                del refusals[key]
        elif was_alone and key in released and _has_given_up(translation, end):
            are_others_free = (+held).keys() <= {key}  # Several keys may share one lock.
            if are_others_free and held[key] < translation.specification.permits:
                refusals.setdefault(key, (end.call, held[key]))
    for key, (call, _) in refusals.items():
        yield (
            f"{call.name}() gave up{on_key(key)} although the lock had been released, and no later call got it: fix "
            "the object, or retry until an acquire succeeds"
        )


def hidden_releases(translation: Translation, history: History, culprit: Operation) -> str:
    """Return advice if acquires returned objects that could release the lock, and the recorded calls do not pair up."""
    counts, method = Counter[str](), ""
    for call, operation in zip(translation.arguments, history, strict=True):
        if operation.key == culprit.key and operation.outcome == "ok":
            f, result = standard_name(operation.f), translation.returns[call].result
            counts[f] += 1
            if f == "acquire" and result and is_handle(result):
                method = call.name
    is_own_pool = translation.specification.own_model and counts["release"]
    if not method or counts["acquire"] == counts["release"] or is_own_pool:
        return ""
    return (
        f"{method}() returned an object that may release the lock unrecorded: release every acquire through the "
        "recorder, or inside record('release')"
    )


def uncertain_holder(translation: Translation, history: History, culprit: Operation) -> str:
    """Return advice if an earlier exception leaves it open whether the culprit's caller held the lock."""
    calls = [*translation.arguments]
    for call, operation in zip(calls[: culprit.index], history, strict=False):
        end = translation.returns.get(call)
        is_related = call.caller is calls[culprit.index].caller and operation.key == culprit.key
        if not is_related or not end or not end.error or declares_error(translation.specification.failed, end.error):
            continue
        # After an unknown outcome, the caller continues as a process that holds nothing.
        if culprit.f == "release" or (culprit.f == "acquire" and operation.outcome == "info"):
            name = end.error.__name__
            return (
                f"{call.name}() raised {name}, so its caller may hold the lock: pass failed={name} if it had no effect"
            )
    return ""


def _returns(translation: Translation) -> Iterator[tuple[Return, bool]]:
    """Yield the end of each call, and whether no other call overlapped it."""
    running, previous = 0, None
    for event in translation.log:
        running += 1 if isinstance(event, Call) else -1
        if isinstance(event, Return):
            yield event, running == 0 and previous is event.call
        previous = event


def _has_given_up(translation: Translation, end: Return) -> bool:
    """Return whether a failed call is an acquire that timed out or was refused, unless `failed` lists that."""
    failed = translation.specification.failed
    if not translation.is_acquire(end.call):
        return False
    if end.error:
        return is_timeout(end.error) and not declares_error(failed, end.error)
    return end.result is not None and not is_among(end.result.source, failed)
