"""Finds the uses of a lock that leave its holders uncertain."""

import asyncio
import threading
from collections import Counter
from dataclasses import replace
from typing import Final

from splitbrain.checkers.models import Model, by_name
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .specification import declares_error, standard_name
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
