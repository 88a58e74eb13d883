"""Loads each native module. A module can link although a symbol is missing, and no single command loads them all."""

import importlib
import sys
from pathlib import Path

import splitbrain.bench
import splitbrain.checkers
import splitbrain.histories

names = []
for layer in (splitbrain.histories, splitbrain.checkers, splitbrain.bench):
    folder = Path(layer.__path__[0])
    modules = [types.relative_to(folder).with_suffix("") for types in folder.rglob("_native/_*.pyi")]
    if not modules:
        sys.exit(f"{folder} has no native code at all")
    names += [".".join((layer.__name__, *module.parts)) for module in modules]
loaded = [importlib.import_module(name) for name in names if sys.platform == "linux" or not name.endswith("._tracer")]
sys.stdout.write(f"Loaded {len(loaded)} native modules\n")
