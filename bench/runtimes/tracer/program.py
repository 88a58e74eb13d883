"""The tracer process's entry point. It loads the native module by path, because importing the package is slow."""

import sys
from importlib.machinery import ExtensionFileLoader, ModuleSpec

if __name__ == "__main__":
    loader = ExtensionFileLoader("_tracer", sys.argv[1])
    loader.create_module(ModuleSpec(loader.name, loader, origin=loader.path)).serve()
