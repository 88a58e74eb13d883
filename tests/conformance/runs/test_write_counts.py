"""Each workload passes a correct store while a fault lasts to the end, and reports the writes that the store saw."""

from functools import partial

import pytest

from splitbrain import Fault

from .cluster import run_with_store
from .stores import Correct
from .verdicts import DATA_TYPES

LASTING_KILL = Fault(family="kill", on="s3", at="100ms", lasts="100s")
"""Only the probes and the final reads follow this fault, so they must be recognized as reads."""

BLIND_WRITES = {"add", "delete", "join", "leave", "move"}
"""These count even if the data stays equal, as when a missing key is deleted."""
NOT_WRITES = {"dequeue", "commit", "generate"}
"""These change the store, but add no client data to it."""


@pytest.mark.parametrize(
    "seeds",
    [
        pytest.param(range(1), id="few", marks=pytest.mark.slow),
        pytest.param(range(1, 8), id="many", marks=[pytest.mark.slow, pytest.mark.long]),
    ],
)
@pytest.mark.parametrize("workload", DATA_TYPES)
def test_a_correct_store_passes_with_its_number_of_writes(workload, seeds):
    for seed in seeds:
        make_store = partial(Correct, DATA_TYPES[workload], seed)
        result, store = run_with_store(make_store, workload, seed, faults=LASTING_KILL)
        record = result.record
        assert (record.grade, record.caveats) == ("valid", ()), f"seed {seed}: {record.sentence}"

        updates = {call.id for call in store.updates if call.f not in NOT_WRITES}
        writes = sum(
            op.index in updates or (op.f in BLIND_WRITES and op.output is not False)
            for op in result.history.operations
            if op.outcome == "ok" and op.completed <= record.healed_at
        )
        assert record.tested.writes == (writes or None), f"seed {seed}"
