"""Selects the operations of a model's objects. Unless the model has its own `partition`, each key is one object."""

from collections import Counter
from collections.abc import Collection, Mapping

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.selection import on_keys, sizes

from .model import Model


def object_sizes(model: Model, history: History) -> Mapping[Value, int]:
    """Count the operations on each object, in order of first use."""
    if model.partition is Model.partition:
        return sizes(history)
    return Counter(map(model.partition, history.operations))


def on_objects(model: Model, history: History, keys: Collection[Value]) -> Mapping[Value, list[Operation]]:
    """Return the operations on each of these objects, in the order of `keys`."""
    objects: dict[Value, list[Operation]] = {key: [] for key in keys}
    if model.partition is Model.partition:
        return {**objects, **on_keys(history, keys)}
    for operation in history.operations:
        if (key := model.partition(operation)) in objects:
            objects[key].append(operation)
    return objects
