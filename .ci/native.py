"""Fails unless each native module was built. An installation does not fail if a compiler does."""

import sys
from pathlib import Path

import splitbrain.bench
import splitbrain.checkers
import splitbrain.histories

layers = (splitbrain.histories, splitbrain.checkers, splitbrain.bench)
modules = [types for layer in layers for types in Path(layer.__path__[0]).rglob("_native/_*.pyi")]
missing = [types.stem for types in modules if not types.with_suffix(".abi3.so").exists()]
if missing or not modules:
    sys.exit(f"native code was not built: {', '.join(missing) or 'there is none at all'}")
