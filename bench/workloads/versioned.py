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
        self.has_returned_false = False
        self._offsets = (offset for limit in count(2) for offset in range(limit))  # 0, 1, 0, 1, 2, …

    def next(self, context: Context) -> Step:
        return self.request()

    def request(self, key: Value = None, *, tries_later_versions: bool = False) -> Request:
        offset = next(self._offsets) if tries_later_versions else 0
        return Request("put", key, (next(self._values), self._seen + offset))

    def update(self, update: Update) -> None:
        op, completion = update.op, update.completion
        if completion is None or completion.outcome != "ok":
            return
        self.has_returned_false |= completion.output is False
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

    def write_to(key: Value) -> Request:
        """After a lost response, the observed version is stale. A client that rejects such puts needs the real one."""
        may_reject_conflicts = not any(put.has_returned_false for put in puts.values())
        return puts[key].request(key, tries_later_versions=may_reject_conflicts)

    # The last probe is needed because the final reads do not cover the new keys.
    probes = [lambda: Request("get", next(keys)), create, lambda: Request("get", newest_key)]

    return Calls(
        faults=PerKey(random, {key: value(key) for key in key_names(test)}),
        probes=tuple(probes),
        final=tuple(Request("get", key) for key in key_names(test)),
        write_to=write_to,
    )


WORKLOAD = Workload(
    name="versioned",
    summary="get, and put conditional on the last version seen",
    calls=calls,
    checkers=(linearizable(versioned()),),
)
