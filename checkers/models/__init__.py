"""Models define the allowed results of each operation. The exported names are imported lazily."""

from typing import TYPE_CHECKING

from splitbrain.support.loading import resolve

if TYPE_CHECKING:
    from .catalogue import MODELS, NAMES, NoModelError, by_name, model_of
    from .counters import counter
    from .grow_only_sets import grow_only_set
    from .key_values import kv
    from .knossos import cas_register0
    from .model import Model
    from .model_inference import infer, recorded
    from .mutexes import mutex
    from .queues import queue
    from .registers import cas_register, register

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

_MODULE_BY_NAME = {
    **dict.fromkeys(("MODELS", "NAMES", "NoModelError", "by_name", "model_of"), "catalogue"),
    **dict.fromkeys(("infer", "recorded"), "model_inference"),
    **dict.fromkeys(("cas_register", "register"), "registers"),
    "Model": "model",
    "cas_register0": "knossos",
    "counter": "counters",
    "grow_only_set": "grow_only_sets",
    "kv": "key_values",
    "mutex": "mutexes",
    "queue": "queues",
}
"""The module that defines each name. A module must not be named like an export, because it would shadow it."""


def __getattr__(name: str) -> object:
    if name not in _MODULE_BY_NAME:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return resolve(f".{_MODULE_BY_NAME[name]}:{name}", __name__)
