"""Checks linearizability: each operation must appear to take effect at one instant between its call and its return.

Each object is checked separately (key_checks.py) by the cheapest applicable engine (engines/choose.py). Linearizations
are verified independently (verify.py), and violations get a counterexample (counterexample/). streaming.py checks a run
while it is in progress.

Terms used throughout this package:

- *Object*: a part of the history that can be checked independently, usually one key.
- *Position*: an event's index in the history. `Operation.call` and `Operation.return_` are positions.
- *Pending* operation: one without a return, such as a timeout. It may take effect at any time after its call, or never.
- *Relevant* operations: all except failed operations and reads of unknown outcome (prepare.py).
- *Mutator*: an operation that may change the state. A *blind write* does so without depending on the previous state.
- *Configuration*: a search node, consisting of the linearized operations and the resulting model state.
- *Culprit*: the operation at whose return the history stops being linearizable.
"""

from .checker import judge, linearizable

__all__ = ["judge", "linearizable"]
