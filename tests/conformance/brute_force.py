"""Decides whether an atomic implementation can produce a short history, by trying every order."""

from collections import defaultdict

from .specifications.specification import ACK, same


def is_linearizable(specification, calls):
    calls_by_object = defaultdict(list)
    for call in calls:
        if call.outcome != "fail":
            calls_by_object[specification.object_of(call.key)].append(call)
    return all(_has_order(specification, specification.initial, own, set()) for own in calls_by_object.values())


def _has_order(specification, state, remaining, visited):
    if all(call.outcome == "info" for call in remaining):
        return True
    configuration = (repr(state), *(call.id for call in remaining))
    if configuration in visited:
        return False
    visited.add(configuration)

    for call in remaining:
        others = [other for other in remaining if other is not call]
        if any(_precedes(other, call) for other in others):
            continue
        result = specification.apply(state, call)
        if result is None:
            continue
        output, next_state = result
        matches = call.outcome == "info" or output is ACK or same(output, call.output)
        if matches and _has_order(specification, next_state, others, visited):
            return True
    return False


def _precedes(earlier, later):
    """Equal times are concurrent, except within one client."""
    is_same_client = earlier.process == later.process and earlier.id < later.id
    return earlier.outcome == "ok" and (earlier.end < later.start or is_same_client)
