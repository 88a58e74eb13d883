"""The engines, the cheapest first. A new engine is one module and one row here."""

from typing import Final

from msgspec import Struct


class Engine(Struct, frozen=True):
    """An algorithm that decides whether the operations of one object are linearizable."""

    name: str
    model_kind: str
    """The kind of model that it supports (see `models/step_kinds.py`), or "" for any model."""
    entry_point: str
    """Its `Decider`, as "module:attribute". The module is imported on first use."""
    choice_reason: str = ""
    """The reason reported for choosing this engine. By default, the report only says that it applies."""
    time_fraction: float = 1.0
    """The fraction of the remaining time that it may use. Below 1, an unknown result falls through to the next one."""


ENGINES: Final = (
    Engine("zones", "", ".zones_and_search:zones", "each value is written once"),
    Engine("strings", "string", ".specialized.strings:decide"),
    Engine("sets", "set", ".specialized.sets:decide"),
    Engine("counters", "counter", ".specialized.counters:decide"),
    Engine("queues", "queue", ".specialized.queues:decide"),
    Engine("bags", "bag", ".specialized.bags:decide"),
    Engine("locks", "mutex", ".specialized.locks:decide"),
    Engine("peeked-queues", "queue", ".specialized.unique_values:peeked_queues", time_fraction=0.5),
    Engine("stacks", "stack", ".specialized.unique_values:stacks", time_fraction=0.5),
    Engine("priority-queues", "priority-queue", ".specialized.unique_values:priority_queues", time_fraction=0.5),
    Engine(
        "ranks",
        "queue",
        ".specialized.repeated_value_queues:decide",
        "values are enqueued more than once",
        time_fraction=0.5,
    ),
    Engine(
        "sums",
        "counter",
        ".specialized.unequal_step_counters:decide",
        "the increments differ in size",
        time_fraction=0.5,
    ),
    Engine("sizes", "sized", ".specialized.sizes:decide", time_fraction=0.5),
    Engine(
        "search",
        "",
        ".zones_and_search:search",
        "values are written more than once, or the model has no simpler engine",
    ),
    Engine("porcupine", "", ".porcupine_engine:decide", "the model has too many states for a transition table"),
)

BY_NAME: Final = {engine.name: engine for engine in ENGINES}
