"""Models define the allowed results of each operation. The exported names are imported lazily."""

lazy from .catalogue import MODELS, NAMES, NoModelError, by_name, model_of
lazy from .counters import counter
lazy from .grow_only_sets import grow_only_set
lazy from .key_values import kv
lazy from .knossos import cas_register0
lazy from .model import Model
lazy from .model_inference import infer, recorded
lazy from .mutexes import mutex
lazy from .queues import queue
lazy from .registers import cas_register, register

__all__ = [
    "MODELS",
    "NAMES",
    "Model",
    "NoModelError",
    "by_name",
    "cas_register",
    "cas_register0",
    "counter",
    "grow_only_set",
    "infer",
    "kv",
    "model_of",
    "mutex",
    "queue",
    "recorded",
    "register",
]
