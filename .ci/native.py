"""Loads each native module. A module can link although a symbol is missing, and no single command loads them all."""

import importlib
import sys
from pathlib import Path

import splitbrain.bench
import splitbrain.checkers
import splitbrain.histories

for layer in (splitbrain.histories, splitbrain.checkers, splitbrain.bench):
    folder = Path(layer.__path__[0])
    modules = [types.relative_to(folder).with_suffix("") for types in folder.rglob("_native/_*.pyi")]
    if not modules:
        sys.exit(f"{folder} has no native code at all")
    for module in modules:
        if module.name != "_tracer" or sys.platform == "linux":
            importlib.import_module(".".join((layer.__name__, *module.parts)))
