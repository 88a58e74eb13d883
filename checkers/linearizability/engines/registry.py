"""The engines, the cheapest first. A new engine is one module and one row here."""

from typing import Final

from msgspec import Struct


class Engine(Struct, frozen=True):
    """An algorithm that decides whether the operations of one object are linearizable."""

    name: str
    decides: str
    """The kind of step that it is for (see `models/step_kinds.py`); "" for any model."""
    home: str
    """Its function, a `Decider`. The module is loaded when the engine is first tried."""
    why: str = ""
    """Why an object comes to this engine, if that is more than that the engine applies."""
    share: float = 1.0
    """Its share of the time that is left. If that is less than all and does not suffice, the next engine is tried."""


ENGINES: Final = (
    Engine("zones", "", ".zones_and_search:zones", "each value is written once"),
    Engine("strings", "string", ".specialized.strings:decide"),
    Engine("sets", "set", ".specialized.sets:decide"),
    Engine("counters", "counter", ".specialized.counters:decide"),
    Engine("queues", "queue", ".specialized.queues:decide"),
    Engine("bags", "bag", ".specialized.bags:decide"),
    Engine("locks", "mutex", ".specialized.locks:decide"),
    Engine("peeked-queues", "queue", ".specialized.unique_values:peeked_queues", share=0.5),
    Engine("stacks", "stack", ".specialized.unique_values:stacks", share=0.5),
    Engine("priority-queues", "priority-queue", ".specialized.unique_values:priority_queues", share=0.5),
    Engine(
        "ranks", "queue", ".specialized.repeated_value_queues:decide", "values are enqueued more than once", share=0.5
    ),
    Engine("sums", "counter", ".specialized.unequal_step_counters:decide", "the increments differ in size", share=0.5),
    Engine(
        "search",
        "",
        ".zones_and_search:search",
        "values are written more than once, or the model has no simpler engine",
    ),
    Engine("porcupine", "", ".porcupine_engine:decide", "the model has too many states for a transition table"),
)

BY_NAME: Final = {engine.name: engine for engine in ENGINES}
