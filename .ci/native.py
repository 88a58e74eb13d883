"""Fails unless each native module was built and loads. An installation does not fail if a compiler does."""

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
        importlib.import_module(".".join((layer.__name__, *module.parts)))
