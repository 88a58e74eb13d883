"""Functions of `time` that a user's test cannot replace, for code that runs inside such tests.

freezegun replaces every global variable that holds one of the usual clocks, so a budget would end at once, or never.
A second instance of the built-in module has other function objects, which neither it, gevent nor a mock knows.
"""

from importlib.machinery import BuiltinImporter, ModuleSpec
from importlib.util import module_from_spec
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import time
else:
    time = module_from_spec(ModuleSpec("time", BuiltinImporter))
    BuiltinImporter.exec_module(time)

monotonic = time.monotonic
perf_counter_ns = time.perf_counter_ns
sleep = time.sleep
