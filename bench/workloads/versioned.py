"""Values with versions: get, and put conditional on the last version seen, every written value unique.

`get` returns (value, version). `put` takes (value, expected version), and returns True if it wrote the next version.
"""

import random
from collections import defaultdict
from collections.abc import Iterator
from itertools import count, cycle

from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.versioned import versioned
from splitbrain.histories.operation import Value

from ..definition.generators import Context, Generator, Mix, PerKey, Repeat, Request, Step, Update
from ..definition.test import Test
from ..definition.workload import Calls, Workload, key_names


class PutNext:
    """Generates puts conditional on the newest observed version, so that they succeed unless they lose a race."""

    def __init__(self, values: Iterator[int]) -> None:
        self._values = values
        self._seen = 0

    def next(self, context: Context) -> Step:
        return self.request()

    def request(self, key: Value = None) -> Request:
        return Request("put", key, (next(self._values), self._seen))

    def update(self, update: Update) -> None:
        op, completion = update.op, update.completion
        if completion is None or completion.outcome != "ok":
            return
        if isinstance(completion.output, tuple):
            _, version = completion.output
        elif completion.output is True and isinstance(op.input, tuple):
            _, before = op.input
            version = before + 1 if isinstance(before, int) else 0
        else:
            return
        if isinstance(version, int):
            self._seen = max(self._seen, version)


def calls(test: Test, random: random.Random) -> Calls:
    """As many gets as puts."""
    values = count(1)
    keys = cycle(key_names(test))
    puts: defaultdict[Value, PutNext] = defaultdict(lambda: PutNext(values))

    def value(key: str) -> Generator:
        return Mix(random, (1, Repeat(lambda: Request("get"))), (1, puts[key]))

    newest_key = "new-0"

    def create() -> Request:
        """A new key has version 0, so this put's condition holds."""
        nonlocal newest_key
        number = next(values)
        newest_key = f"new-{number}"
        return Request("put", newest_key, (number, 0))

    probes = [lambda: Request("get", next(keys)), create]
    if test.rules.verifies_probe_writes:  # The final reads do not cover the new keys.
        probes.append(lambda: Request("get", newest_key))

    return Calls(
        faults=PerKey(random, {key: value(key) for key in key_names(test)}),
        probes=tuple(probes),
        final=tuple(Request("get", key) for key in key_names(test)),
        write_to=lambda key: puts[key].request(key),
    )


WORKLOAD = Workload(
    name="versioned",
    summary="get, and put conditional on the last version seen",
    calls=calls,
    checkers=(linearizable(versioned()),),
)
