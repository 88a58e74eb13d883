"""Adapts the atomic implementations to the requests of each workload.

A data type is a function from (objects, call) to (output, next objects), or to None if it rejects the call. `objects`
is a dictionary of states. It omits initial states, so an empty store is `{}`.
"""

from ..specifications import containers, registers, services, streams, transactions
from ..specifications.specification import ACK


def updated_keys(call):
    """Return the keys that a call may change. None stands for the only object of a workload without keys."""
    match call.f:
        case "read" | "get" | "multi_get" | "poll" | "committed" | "watch" | "follow" | "drain" | "compact":
            return []
        case "txn":
            return [key for f, key, _ in call.input if f not in ("r", "read", "scan", "abort")]
        case "multi_put":
            return [key for key, _ in call.input]
        case "commit" if call.key is None:
            return [key for key, _ in call.input]
        case "swap" | "transfer":
            return list(call.input[:2])
    return [call.key]


def _objects_of(specification):
    def apply(objects, call):
        name = specification.object_of(call.key)
        result = specification.apply(objects.get(name, specification.initial), call)
        if result is None:
            return None
        output, state = result
        objects = objects | {name: state}
        if state == specification.initial:
            del objects[name]
        return (None if output == ACK else output), objects

    return apply


REGISTERS = _objects_of(registers.REGISTER)
STRINGS = _objects_of(registers.STRINGS)
VERSIONED = _objects_of(registers.VERSIONED_STORE)
COUNTER = _objects_of(registers.COUNTER)
INCREMENTS = _objects_of(registers.INCREMENTS)
SET = _objects_of(containers.SET)
QUEUE = _objects_of(containers.QUEUE)
LOGS = _objects_of(streams.LOG)
BANK = _objects_of(transactions.LISTED_ACCOUNTS)
MULTI_KEY = _objects_of(transactions.MULTI_KEY)
IDS = _objects_of(services.IDS)
ECHO = _objects_of(services.ECHO)
CLOCK = _objects_of(services.CLOCK)
SNAPSHOTS = _objects_of(services.SNAPSHOTS)
MAP_REDUCE = _objects_of(services.MAP_REDUCE)

_OBJECTS = _objects_of(registers.OBJECTS)
_CHANGES = _objects_of(streams.CHANGE_STREAM)


def object_store(objects, call):
    if call.f == "delete-if" and call.key in objects and objects[call.key][1] == call.input:
        return True, _OBJECTS(objects, call._replace(f="delete"))[1]
    return _OBJECTS(objects, call)


def change_stream(objects, call):
    """A compaction permits discarding old changes, but this store keeps them."""
    return (None, objects) if call.f == "compact" else _CHANGES(objects, call)


def batched_logs(objects, call):
    """Except for `send`, each call acts on several logs."""
    if call.f == "send":
        return LOGS(objects, call)
    outputs = []
    for entry in call.input:
        key, offset = (entry, None) if call.f == "committed" else entry
        output, objects = LOGS(objects, call._replace(key=key, input=offset))
        if output is not None:
            outputs.append((key, output))
    return (None if call.f == "commit" else tuple(outputs)), objects


def database(objects, call):
    """Execute a transaction step by step, because some steps depend on earlier results."""
    results = []
    for step in call.input:
        f, key, value = step
        match f:
            case "abort":
                return None
            case "delete":
                step = step if key in objects else (f, key, False)
                objects = {name: row for name, row in objects.items() if name != key}
            case "w-if-empty":
                _, _, scanned_rows = results[-1]
                objects = objects if scanned_rows else objects | {key: value}
            case _:
                (step,), rows = transactions.transaction(objects, call._replace(input=(step,)))
                objects = dict(rows)
        results.append(step)
    return tuple(results), objects
