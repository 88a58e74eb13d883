"""Linearizability: whether every operation can be given one moment between its invocation and its completion.

One object at a time (checker.py), by the cheapest engine that applies (engines/choose.py). A linearization found is
verified (verify.py) before it counts; what is not linearizable comes with evidence that proves it (counterexample/).
While a run goes on, streaming.py follows it.
"""

from .checker import judge, linearizable

__all__ = ["judge", "linearizable"]
