"""The program of the tracer's process. It loads the native module by its path, because the package is slow to load."""

import sys
from importlib.machinery import ExtensionFileLoader, ModuleSpec

if __name__ == "__main__":
    loader = ExtensionFileLoader("_tracer", sys.argv[1])
    loader.create_module(ModuleSpec(loader.name, loader, origin=loader.path)).serve()
